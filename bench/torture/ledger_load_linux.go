package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// ledgerAccounts is small enough for transactions to read each other's writes.
	ledgerAccounts = 60
	// ledgerTimeout bounds a transaction, so that workers leave the shards that are down.
	ledgerTimeout = 500 * time.Millisecond
)

// ledgerTask is the task of a client process in a round with power losses.
type ledgerTask struct {
	Cluster history.Cluster `json:"cluster"`
	// Prefix is that of all keys.
	Prefix string `json:"prefix"`
	// Read says that the process reads all keys. Otherwise it writes until it is stopped.
	Read    bool          `json:"read"`
	Process int           `json:"process"`
	Seed    uint64        `json:"seed"`
	Workers int           `json:"workers"`
	Pause   time.Duration `json:"pause"`
	// Puts adds a worker for each shard that writes only there, and sales at hot keys.
	Puts bool `json:"puts"`
	// Crowd is the number of additional workers whose transactions are merged.
	Crowd int `json:"crowd"`
	// Calm is the number of additional workers whose transactions can take the fast path.
	Calm int `json:"calm"`
}

// ledgerResult is what the load of a process has done.
type ledgerResult struct {
	Entries []entry `json:"entries"`
	Merged  int64   `json:"merged"`
	// Stats are those of the client of the transfers and sales.
	Stats client.Stats `json:"stats"`
	// Fast and Proposed count the commits of the calm workers.
	Fast     int64 `json:"fast"`
	Proposed int64 `json:"proposed"`
}

func (t *ledgerTask) open(ctx context.Context) (*client.Client, error) {
	return openCluster(ctx, t.Cluster, false)
}

// read returns all keys with their values.
func (t *ledgerTask) read(ctx context.Context) (map[string]string, error) {
	db, err := t.open(ctx)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(ctx, restTime)
	defer cancel()
	stored := map[string]string{}
	_, err = scanAll(ctx, db, t.Prefix, func(pair client.Pair) { stored[pair.Key] = string(pair.Value) })
	return stored, err
}

// ledgerLoad is the load of one process.
type ledgerLoad struct {
	*ledgerTask
	db   *client.Client
	keys atomic.Int64

	mu      sync.Mutex
	entries []entry
}

// load runs transactions until the context ends, and returns them.
func (t *ledgerTask) load(ctx context.Context) (done ledgerResult, err error) {
	db, err := t.open(ctx)
	if err != nil {
		return done, err
	}
	defer db.Close()
	l := &ledgerLoad{ledgerTask: t, db: db}
	workers := t.Workers
	if t.Puts {
		workers += len(keyOfEachShard(db))
	}
	var all errgroup.Group
	for i := range workers {
		r := rand.New(rand.NewPCG(t.Seed, uint64(i)))
		all.Go(func() (err error) {
			for ; ctx.Err() == nil && err == nil; wait.Sleep(ctx, time.Duration(r.Int64N(int64(2*t.Pause)))) {
				one, cancel := context.WithTimeout(context.WithoutCancel(ctx), ledgerTimeout)
				if i < t.Workers {
					err = l.transfer(one, r)
				} else {
					err = l.put(one, i-t.Workers)
				}
				cancel()
			}
			return err
		})
	}
	all.Go(func() (err error) {
		done.Merged, err = l.crowd(ctx)
		return err
	})
	if t.Puts && t.Calm == 0 { // sales cannot take the fast path
		all.Go(func() error { return l.sell(ctx) })
	}
	for i := range t.Calm {
		r := rand.New(rand.NewPCG(t.Seed, uint64(workers+i)))
		all.Go(func() error { return l.calm(ctx, r, &done) })
	}
	err = all.Wait()
	done.Entries = l.entries
	done.Stats = db.Stats()
	done.Merged += int64(done.Stats.Merged)
	return done, err
}

// oneOfEachShard returns the first key of each shard that has any of them, in the order of the
// shards. The load names shards by keys, because a number can lose all its slots at any time.
func oneOfEachShard(db *client.Client, keys []string) (some []string) {
	first := map[uint32]string{}
	for _, key := range slices.Backward(keys) {
		first[db.ShardOf(key)] = key
	}
	for _, shard := range slices.Sorted(maps.Keys(first)) {
		some = append(some, first[shard])
	}
	return some
}

// keyOfEachShard returns a key of each shard that has a fair part of the slots.
func keyOfEachShard(db *client.Client) []string {
	const triesPerShard = 16
	keys := make([]string, triesPerShard*db.Shards())
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	return oneOfEachShard(db, keys)
}

func shardsOf(db *client.Client, keys []string) (shards []int) {
	for _, key := range keys {
		shards = append(shards, int(db.ShardOf(key)))
	}
	return shards
}

// newReceipt makes up a key in the shard of each of some keys.
func (l *ledgerLoad) newReceipt(db *client.Client, beside []string) (r receipt) {
	for len(r.Keys) < len(beside) {
		key := fmt.Sprint(l.Prefix, receiptsPart, l.Process, "-", l.keys.Add(1))
		if db.ShardOf(key) == db.ShardOf(beside[len(r.Keys)]) {
			r.Keys = append(r.Keys, key)
		}
	}
	return r
}

func encode(v any) []byte {
	b, _ := json.Marshal(v) // strings and numbers
	return b
}

func (l *ledgerLoad) put(ctx context.Context, worker int) error {
	all := keyOfEachShard(l.db)
	r := l.newReceipt(l.db, all[worker%len(all):][:1])
	return l.enter(l.db, r.Keys, func() error { return l.db.Put(ctx, r.Keys[0], encode(r)) })
}

// transfer moves money from one account to one or two others.
func (l *ledgerLoad) transfer(ctx context.Context, random *rand.Rand) error {
	var keys []string
	for _, i := range random.Perm(ledgerAccounts)[:2+random.IntN(2)] {
		keys = append(keys, fmt.Sprint(l.Prefix, accountsPart, i))
	}
	r, tx := l.newReceipt(l.db, oneOfEachShard(l.db, keys)), l.db.Begin()
	defer tx.Rollback()
	values, err := tx.GetAll(ctx, keys...)
	if err != nil {
		return unexpected(err)
	}
	for i, v := range values {
		var a account
		if v != nil {
			err = errors.Join(err, json.Unmarshal(v, &a))
			r.Read = append(r.Read, a.Writer)
		}
		if a.Balance++; i == 0 {
			a.Balance -= len(keys)
		}
		a.Writer = r.Keys[0]
		err = errors.Join(err, tx.Put(ctx, keys[i], encode(a)))
	}
	for _, key := range r.Keys {
		err = errors.Join(err, tx.Put(ctx, key, encode(r)))
	}
	if err != nil {
		return unexpected(err)
	}
	return l.enter(l.db, slices.Concat(r.Keys, keys), func() error { return tx.Commit(ctx) })
}

// enter commits a transaction and records its outcome. The first of its keys names it.
func (l *ledgerLoad) enter(db *client.Client, keys []string, commit func() error) error {
	before := shardsOf(db, keys)
	e := entry{Name: keys[0], Outcome: check.Aborted, Began: time.Now().UnixNano()}
	err := commit()
	e.Returned = time.Now().UnixNano()
	after := shardsOf(db, keys)
	e.Shards, e.Moved = slices.Compact(slices.Sorted(slices.Values(slices.Concat(before, after)))), !slices.Equal(before, after)
	switch {
	case err == nil:
		e.Outcome = check.Committed
	case errors.Is(err, client.ErrOutcomeUnknown):
		e.Outcome = check.Unknown
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, e)
	return unexpected(err)
}

// unexpected returns an error unless a power loss or a conflict explains it.
func unexpected(err error) error {
	for _, usual := range []error{client.ErrConflict, client.ErrOutcomeUnknown, client.ErrUnavailable, client.ErrDataLoss, client.ErrOverloaded, context.DeadlineExceeded} {
		if errors.Is(err, usual) {
			return nil
		}
	}
	return err
}
