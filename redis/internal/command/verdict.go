package command

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// verdict says that the elements which a key names are garbage. It ends when that key changes, or
// when its shard loses data. Each delete validates it, and involves no other shard, because only
// such a delete works when the memory is full.
type verdict struct {
	key string
	// generations are those of the shards before the decision.
	generations string
	// decided has read the key. It is nil if the key does not exist.
	decided *client.Txn
	// current has also read absent, a key that never exists. A shard that has lost data cannot
	// validate that. Neither can one that has removed old versions, so it must be renewed.
	current *client.Txn
	absent  string
}

// begin returns a transaction whose reads only serve as conditions of its deletes.
func (cl *cleaner) begin() *client.Txn {
	tx := cl.db.Begin()
	extra.Of(tx).SetUnobserved()
	return tx
}

// beginVerdict reads an owner key or the key of an abandoned range. Decide after that.
func (cl *cleaner) beginVerdict(ctx context.Context, generations string, id encoding.ID, key string) (verdict, error) {
	v := verdict{key: key, generations: generations, decided: cl.begin(), absent: id.Elements()}
	if values, err := v.decided.GetAll(ctx, key); err != nil || values[0] == nil {
		v.decided.Rollback()
		return verdict{}, err
	}
	if err := v.readAbsent(ctx); err != nil {
		v.release()
		return verdict{}, err
	}
	return v, nil
}

// release lets the shard drop the old versions that the read of the absent key needs.
func (v *verdict) release() {
	if v.current != nil {
		v.current.Rollback()
	}
}

func releaseAll(verdicts []verdict) {
	for i := range verdicts {
		verdicts[i].release()
	}
}

func (v *verdict) readAbsent(ctx context.Context) error {
	v.release()
	v.current = v.decided.Fork()
	_, err := v.current.GetAll(ctx, v.absent)
	return err
}

// renew reports whether a verdict can go on after a conflict.
func (cl *cleaner) renew(ctx context.Context, v *verdict) (bool, error) {
	if err := v.readAbsent(ctx); err != nil {
		return false, err
	}
	generations, err := cl.repairs.generations(ctx)
	return err == nil && generations == v.generations, err
}

// condemn returns verdicts for those of some suspected collections that certainly have no root.
func (cl *cleaner) condemn(ctx context.Context, suspects []encoding.ID) (map[encoding.ID]verdict, error) {
	begun := make([]verdict, len(suspects)) // those that the caller does not get
	defer releaseAll(begun)
	for fresh := false; len(suspects) > 0; fresh = true {
		generations, err := cl.repairs.generations(ctx)
		if err != nil {
			return nil, err
		}
		owners := make([]string, len(suspects))
		var readers errgroup.Group
		readers.SetLimit(cleanWorkers)
		for i, id := range suspects {
			owners[i] = id.Owner()
			readers.Go(func() (err error) {
				begun[i], err = cl.beginVerdict(ctx, generations, id, owners[i])
				return err
			})
		}
		if err := readers.Wait(); err != nil {
			return nil, err
		}
		orphans, err := cl.orphans(ctx, owners)
		if err != nil {
			return nil, err
		}
		// This comes last, so that it covers all losses that the reads above can have seen.
		history, repaired, err := cl.history(ctx)
		if err != nil {
			return nil, err
		}
		disputed := func(id encoding.ID) bool { return cl.repairs.disputed[id.Generation] }
		if repaired && (fresh || !slices.ContainsFunc(orphans, disputed)) {
			verdicts := map[encoding.ID]verdict{}
			for i, id := range suspects {
				if begun[i].decided != nil && !disputed(id) && slices.Contains(orphans, id) {
					verdicts[id] = begun[i]
					begun[i] = verdict{}
				}
			}
			return verdicts, nil
		}
		releaseAll(begun)
		if err := cl.repair(ctx, history); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// free deletes a range of elements while a verdict holds. Its key goes last, so that the next pass
// can go on. It asks only the collection's shard, whereas a snapshot read needs all.
func (cl *cleaner) free(ctx context.Context, v verdict, opts client.ScanOptions) error {
	defer v.release()
	for opts.Limit = pageKeys; v.decided != nil; {
		keys, err := client.ViewValue(ctx, cl.db, func(ctx context.Context, tx *client.Txn) ([]string, error) {
			return keysOf(tx.Scan(ctx, opts))
		})
		if err != nil {
			return err
		}
		last := len(keys) < pageKeys
		if last {
			keys = append(keys, v.key)
		}
		if err = cl.deleteIf(ctx, &v, keys); errors.Is(err, client.ErrConflict) {
			return nil // the next pass decides again
		}
		if err != nil || last {
			return err
		}
		opts.Start = keys[pageKeys-1]
	}
	return nil
}

// deleteIf deletes keys in small transactions, in order. It returns a conflict if the verdict has
// ended.
func (cl *cleaner) deleteIf(ctx context.Context, v *verdict, keys []string) error {
	const reads, maxRenewals = 2, 3
	for renewals := 0; len(keys) > 0; {
		tx, n := v.current.Fork(), deletable(keys, deleteKeys-reads, deleteKeyBytes-reads*len(v.key))
		for _, key := range keys[:n] {
			if err := tx.Delete(ctx, key); err != nil {
				return err
			}
		}
		err := tx.Commit(ctx)
		if err == nil {
			keys, renewals = keys[n:], 0
			continue
		}
		if renewals++; !errors.Is(err, client.ErrConflict) || renewals > maxRenewals {
			return err
		}
		if holds, failure := cl.renew(ctx, v); !holds {
			return cmp.Or(failure, err)
		}
	}
	return nil
}
