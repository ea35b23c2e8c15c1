package torture

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

// crowdPause is the average time between two bursts of a crowd.
const crowdPause = 60 * time.Millisecond

// crowd runs bursts of transactions until the context ends, and returns how many were merged. Those
// of a burst have the same shards and no common key. The crowd has a client of its own, because the
// conflicts of transfers keep a client from merging.
func (l *ledgerLoad) crowd(ctx context.Context) (merged int64, err error) {
	db, err := l.open(context.WithoutCancel(ctx))
	if err != nil {
		return 0, err
	}
	defer db.Close()
	r := rand.New(rand.NewPCG(l.Seed, sourceLoad))
	last := make([]receipt, l.Crowd)
	for err == nil && wait.Sleep(ctx, time.Duration(r.Int64N(int64(2*crowdPause)))) {
		all := keyOfEachShard(db)
		r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		beside := oneOfEachShard(db, all[:1+r.IntN(min(3, len(all)))])
		one, cancel := context.WithTimeout(context.WithoutCancel(ctx), ledgerTimeout)
		var burst errgroup.Group
		for i := range last {
			burst.Go(func() error { return l.follow(one, db, beside, &last[i]) })
		}
		err = burst.Wait()
		cancel()
	}
	return int64(db.Stats().Merged), err
}

// follow writes receipts in the shards of some keys. It reads those of the worker's last
// transaction in these shards, so it must not survive that one.
func (l *ledgerLoad) follow(ctx context.Context, db *client.Client, beside []string, last *receipt) error {
	r, tx, shards := l.newReceipt(db, beside), db.Begin(), shardsOf(db, beside)
	defer tx.Rollback()
	keys := slices.DeleteFunc(slices.Clone(last.Keys), func(key string) bool {
		return !slices.Contains(shards, int(db.ShardOf(key)))
	})
	keys = append(keys, l.unusedKeys(db, beside[0])...)
	values, err := tx.GetAll(ctx, keys...)
	if err != nil {
		return unexpected(err)
	}
	if slices.ContainsFunc(values, func(v []byte) bool { return v != nil }) {
		r.Read = last.Keys[:1]
	}
	for _, key := range r.Keys {
		err = errors.Join(err, tx.Put(ctx, key, encode(r)))
	}
	if err != nil {
		return unexpected(err)
	}
	*last = r
	return l.enter(db, slices.Concat(r.Keys, keys), func() error { return tx.Commit(ctx) })
}

// unusedPrefix begins the keys of [ledgerLoad.unusedKeys].
const unusedPrefix = "_"

// unusedKeys makes up keys of a shard that nobody writes. A transaction that reads so many is not
// decided on the fast path, which would keep it from being merged.
func (l *ledgerLoad) unusedKeys(db *client.Client, beside string) (keys []string) {
	for len(keys) < wire.ProposalCells-1 {
		if key := unusedPrefix + strconv.FormatInt(l.keys.Add(1), 36); db.ShardOf(key) == db.ShardOf(beside) {
			keys = append(keys, key)
		}
	}
	return keys
}
