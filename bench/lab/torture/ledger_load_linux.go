package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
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

// ledgerTask is the task of a client process in a round with power cuts.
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
	// Puts adds a worker for each shard that writes only there.
	Puts bool `json:"puts"`
	// Crowd is the number of additional workers whose transactions are merged.
	Crowd int `json:"crowd"`
}

// ledgerResult is what the load of a process has done.
type ledgerResult struct {
	Entries []entry `json:"entries"`
	Merged  int64   `json:"merged"`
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
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	stored := map[string]string{}
	for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Prefix: t.Prefix}) {
		if err != nil {
			return nil, err
		}
		stored[pair.Key] = string(pair.Value)
	}
	return stored, nil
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
		workers += int(db.Shards())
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
	err = all.Wait()
	return ledgerResult{l.entries, done.Merged + int64(db.Stats().Merged)}, err
}

// newReceipt makes up a key in each of some shards.
func (l *ledgerLoad) newReceipt(shards []int) (r receipt) {
	for len(r.Keys) < len(shards) {
		key := fmt.Sprint(l.Prefix, receiptsPart, l.Process, "-", l.keys.Add(1))
		if int(l.db.ShardOf(key)) == shards[len(r.Keys)] {
			r.Keys = append(r.Keys, key)
		}
	}
	return r
}

func encode(v any) []byte {
	b, _ := json.Marshal(v) // strings and numbers
	return b
}

func (l *ledgerLoad) put(ctx context.Context, shard int) error {
	shards := []int{shard}
	r := l.newReceipt(shards)
	return l.enter(r, shards, func() error { return l.db.Put(ctx, r.Keys[0], encode(r)) })
}

// transfer moves money from one account to one or two others.
func (l *ledgerLoad) transfer(ctx context.Context, random *rand.Rand) error {
	var keys []string
	var shards []int
	for _, i := range random.Perm(ledgerAccounts)[:2+random.IntN(2)] {
		key := fmt.Sprint(l.Prefix, accountsPart, i)
		keys, shards = append(keys, key), append(shards, int(l.db.ShardOf(key)))
	}
	slices.Sort(shards)
	shards = slices.Compact(shards)
	r, tx := l.newReceipt(shards), l.db.Begin()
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
		return err
	}
	return l.enter(r, shards, func() error { return tx.Commit(ctx) })
}

// enter commits a transaction and records its outcome.
func (l *ledgerLoad) enter(r receipt, shards []int, commit func() error) error {
	e := entry{Name: r.Keys[0], Shards: shards, Outcome: check.Aborted, Began: time.Now().UnixNano()}
	err := commit()
	e.Returned = time.Now().UnixNano()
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

// unexpected returns an error unless a power cut or a conflict explains it.
func unexpected(err error) error {
	for _, usual := range []error{client.ErrConflict, client.ErrOutcomeUnknown, client.ErrUnavailable, client.ErrDataLoss, client.ErrOverloaded, context.DeadlineExceeded} {
		if errors.Is(err, usual) {
			return nil
		}
	}
	return err
}
