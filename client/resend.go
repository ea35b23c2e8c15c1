package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/txn/share"
	"github.com/anodekv/anode/internal/txn/turn"
)

// A commit that only has other transactions in its way is sent again, in a turn. So a function runs
// again only if what it has read is outdated.

const (
	// maxResends bounds how often the commit of one run is sent again.
	maxResends = 16
	// A client remembers up to maxHotKeys keys, for hotTime after a commit has waited for one.
	maxHotKeys = 64
	hotTime    = time.Second
)

// errBlocked is the cause of a conflict after which the same commit can still succeed.
var errBlocked = errors.New("another transaction holds the key")

// hotKeys are keys such as counters, at which commits have lately waited for their turns. The next
// ones ask for a turn at once, in place of failing at all their shards first.
type hotKeys struct {
	some  atomic.Bool
	mu    sync.Mutex
	until map[string]time.Time
}

func (h *hotKeys) add(keys []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.until) == 0 || len(h.until) >= maxHotKeys {
		h.until = map[string]time.Time{}
	}
	for _, key := range keys {
		h.until[key] = time.Now().Add(hotTime)
	}
	h.some.Store(true)
}

// of returns those that a transaction over several shards writes without having read them.
func (h *hotKeys) of(t *Txn) (keys []string) {
	if !h.some.Load() || t.turn.isOpen() || t.held || t.inOneShard() {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	for key, until := range h.until {
		if now.After(until) {
			delete(h.until, key)
		} else if e := t.find(key); e != nil && !e.read {
			keys = append(keys, key)
		}
	}
	h.some.Store(len(h.until) > 0)
	slices.Sort(keys)
	return keys
}

// sendWrites sends the commit, in a turn if it needs one.
func (t *Txn) sendWrites(ctx context.Context) error {
	keys := t.c.hot.of(t)
	if i := slices.IndexFunc(keys, t.fitsCounter); i >= 0 {
		t.counter = keys[i]
		err := t.send(ctx, true)
		t.counter = ""
		return t.resend(ctx, err, keys)
	}
	if len(keys) > 0 {
		err := t.takeForCommit(ctx, keys, false)
		defer t.turn.end()
		if err != nil {
			return err
		}
	}
	return t.resend(ctx, t.send(ctx, true), keys)
}

// fitsCounter reports whether the commit can share a turn with others that add to a key.
func (t *Txn) fitsCounter(key string) bool {
	k := t.c.pool.getCall(callCommit)
	defer t.c.pool.putCall(k)
	t.addWork(k, true)
	return t.stamp == nil && !t.hasRead() && share.FitsCounter(&k.work, key)
}

// resend sends a commit again for as long as that can help. err is the result of the last one, and
// keys are those that are known to be contended.
func (t *Txn) resend(ctx context.Context, err error, keys []string) error {
	if !t.canResend(err) {
		return err
	}
	if !t.turn.isOpen() {
		defer func() { t.turn.end() }()
	}
	for n := 0; n < maxResends && t.canResend(err); n++ {
		conflict, _ := asError(err)
		keys = append(keys, conflict.Key)
		if failed := t.takeForCommit(ctx, keys, n > 1 || slices.Contains(keys, "")); failed != nil {
			return afterConflict(failed, conflict)
		}
		if !t.turn.open { // a transaction in doubt has the key, or the leader knows no turns
			break
		}
		err = afterConflict(t.send(ctx, true), conflict)
	}
	return err
}

// takeForCommit waits for a turn at some contended keys, or at all keys. A transaction that has
// read needs all, or its reads would become outdated meanwhile.
func (t *Txn) takeForCommit(ctx context.Context, keys []string, all bool) error {
	if t.turn == nil {
		t.turn = &ownTurn{c: t.c, began: time.Now()}
	}
	o := t.turn
	o.plan(turn.ForCommit, turn.MaxLength)
	if all || t.hasRead() {
		o.addRun(t, false)
	} else {
		for _, key := range keys {
			o.addKey(key, !t.inOneShard(), true)
		}
	}
	err := o.take(ctx)
	if o.queued {
		t.c.hot.add(keys)
	}
	return err
}

func (t *Txn) canResend(err error) bool {
	e, ok := asError(err)
	return ok && isConflict(e) && e.Context == nil && (errors.Is(e, errBlocked) || !t.hasRead())
}
