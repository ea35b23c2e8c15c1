package lock

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base32"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/env"
)

// expiryBytes is at least what a shard counts for the expiry of a new key.
const expiryBytes = 96

// place is a place in the queue of a lock, from when it is taken until it is left.
type place struct {
	// urgent is db for renewals and for the removal, which must not wait behind other calls.
	db, urgent *client.Client
	env        env.Env
	at         keys
	ttl        time.Duration
	id         string
	// held ends when the place is left, or may have expired. background ends with it, and has none
	// of the caller's values, so renewals stay out of its trace.
	held, background context.Context
	end              context.CancelCauseFunc
	// closing ends when the client begins to close. That waits for detach.
	closing context.Context
	detach  func()
	removal removal

	// join sets these. value is the first encoded record, and nil if it was never sent. alone means
	// that the queue was empty. wrote means that the place may have left a key.
	number       int64
	alone, wrote bool
	value        []byte
	// since is a stamp from before the last look at the queue.
	since client.Stamp
	// unknown is the error of the last commit, which may still take effect.
	unknown *client.Error
	owns    atomic.Bool
	// blocked means that another transaction has kept the place from writing the owner's key.
	blocked atomic.Bool
	// renewed is when its last successful renewal was sent. prolonged is when it was taken, or has
	// last prolonged the other keys.
	renewed, prolonged atomic.Pointer[time.Time]
}

// newPlace returns a place that is not in the queue yet. It must be left.
func newPlace(ctx context.Context, db *client.Client, at keys, ttl time.Duration) *place {
	p := &place{db: db, urgent: extra.Of(db).KeepAlive(), env: extra.Of(db).Env(), at: at, ttl: ttl, removal: removal{done: make(chan struct{})}}
	secret := env.Secret(p.env)
	p.id = base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(secret[:16])

	held, endHeld := context.WithCancelCause(context.WithoutCancel(ctx))
	background, endBackground := context.WithCancel(context.Background())
	p.held, p.background = held, background
	p.end = func(cause error) {
		endHeld(cause)
		endBackground()
	}

	closing, detach := extra.Of(db).Attach()
	stop := p.env.AfterFunc(closing, func() { p.end(fmt.Errorf("%w: %w", ErrLost, context.Cause(closing))) })
	p.closing = closing
	p.detach = func() {
		stop()
		detach()
	}
	return p
}

func (p *place) key() string { return p.at.place(p.number) }

// recordWith returns the record of the place, with a value for others.
func (p *place) recordWith(candidate string) []byte {
	r := record{Number: p.number, ID: p.id, Candidate: []byte(candidate)}
	if p.env == (env.System{}) { // a simulated process has no such name
		host, _ := os.Hostname() // then the number must do
		r.Process = fmt.Sprintf("%d@%s", os.Getpid(), host)
	}
	return r.encode()
}

// has reports whether a value is a record of this place.
func (p *place) has(value []byte) bool { return bytes.Contains(value, []byte(`"id":"`+p.id+`"`)) }

// while returns a context that also ends with the place.
func (p *place) while(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := p.env.AfterFunc(p.held, func() { cancel(context.Cause(p.held)) })
	return ctx, func() { stop(); cancel(nil) }
}

// join takes the next place. Its commits read nothing, so callers join without a conflict.
func (p *place) join(ctx context.Context, candidate string) (err error) {
	p.number, err = p.db.AddExpiring(ctx, p.at.last(), 1, p.lingering())
	p.wrote = mayHaveCommitted(err)
	if err != nil {
		return err
	}
	if err := p.occupy(ctx, candidate); err != nil || p.number == 1 {
		return err
	}
	return p.checkCounters(ctx)
}

// occupy takes the place with the number. It fails with ErrLost if the numbers have begun again
// since that was drawn, because later callers would then come first.
func (p *place) occupy(ctx context.Context, candidate string) error {
	p.value = p.recordWith(candidate)
	var last *client.Txn
	sent := p.env.Now()
	err := p.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		last = tx
		return cmp.Or(tx.PutIfAbsent(ctx, p.key(), p.value, client.WithTTL(p.ttl)), p.reserve(ctx, tx),
			p.add(ctx, tx, p.at.length(), 1), p.add(ctx, tx, p.at.last(), 0))
	}, client.StampTo(&p.since))
	if err != nil {
		return lostIfFailed(err)
	}
	p.alone = last.Sum(p.at.length()) == 1
	if last.Sum(p.at.last()) < p.number {
		return ErrLost
	}
	return p.keep(sent)
}

// reserve writes the room of a waiter, which expires with its place.
func (p *place) reserve(ctx context.Context, tx *client.Txn) error {
	return tx.Put(ctx, p.at.room(p.number), bytes.Repeat([]byte("."), len(p.value)+expiryBytes), client.WithTTL(p.ttl))
}

func lostIfFailed(err error) error {
	if errors.Is(err, client.ErrConditionFailed) {
		return ErrLost
	}
	return err
}

func mayHaveCommitted(err error) bool { return err == nil || errors.Is(err, client.ErrOutcomeUnknown) }

// passes reports whether there is an error, and trying again can help.
func passes(err error) bool {
	return errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOverloaded) || errors.Is(err, client.ErrOutcomeUnknown) ||
		errors.Is(err, client.ErrConflict)
}

// renew lets a transaction renew the place, and fail if that is gone. A power loss can take a grant
// and leave the place, so an owner looks at both.
func (p *place) renew(ctx context.Context, tx *client.Txn) error {
	if !p.owns.Load() {
		return cmp.Or(p.rewrite(ctx, tx, p.value, p.value), p.reserve(ctx, tx))
	}
	own, err := p.checkOwner(ctx, tx)
	if err != nil {
		return err
	}
	return p.rewrite(ctx, tx, own, own)
}

// rewrite gives the place a record, and its whole time to live.
func (p *place) rewrite(ctx context.Context, tx *client.Txn, old, next []byte) error {
	return tx.CompareAndSwap(ctx, p.key(), old, next, client.WithTTL(p.ttl))
}

// checkOwner returns the record of the owner, or ErrLost if it is not that of this place.
func (p *place) checkOwner(ctx context.Context, tx *client.Txn) ([]byte, error) {
	owner, err := tx.GetAll(ctx, p.at.owner())
	if err != nil {
		return nil, err
	}
	if !p.has(owner[0]) {
		return nil, ErrLost
	}
	return owner[0], nil
}
