package torture

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// calm runs small transactions on new keys until the context ends, and counts those on the fast
// path. The worker has a client of its own, because conflicts keep a client from proposing.
func (l *ledgerLoad) calm(ctx context.Context, r *rand.Rand, done *ledgerResult) error {
	db, err := l.open(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	defer db.Close()
	for err == nil && wait.Sleep(ctx, time.Duration(r.Int64N(int64(2*l.Pause)))) {
		err = l.putReceipts(context.WithoutCancel(ctx), db, r)
	}
	fast, proposed := db.EarlyCommits()
	l.mu.Lock()
	defer l.mu.Unlock()
	done.Fast += int64(fast)
	done.Proposed += int64(proposed)
	return err
}

// putReceipts writes receipts in one or two shards.
func (l *ledgerLoad) putReceipts(ctx context.Context, db *client.Client, random *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	all := keyOfEachShard(db)
	beside := []string{all[random.IntN(len(all))], all[random.IntN(len(all))]}
	r := l.newReceipt(db, oneOfEachShard(db, beside))
	tx := db.Begin()
	defer tx.Rollback()
	for _, key := range r.Keys {
		if err := tx.Put(ctx, key, encode(r)); err != nil {
			return unexpected(err)
		}
	}
	return l.enter(db, r.Keys, func() error { return tx.Commit(ctx) })
}
