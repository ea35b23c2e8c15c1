package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// The bulk is counted in one of countEvery rounds. Those have fewer moves, because a snapshot
	// that spans a move delays the return of its slots.
	countEvery = 3
	// bulkPause is the time between two counts.
	bulkPause = 300 * time.Millisecond
)

// fillBulk writes the bulk.
func (t *countTask) fillBulk(ctx context.Context) error {
	const each = 100
	db, err := openCluster(ctx, t.Cluster, false)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(ctx, restTime)
	defer cancel()
	for from := 0; from < t.Bulk && err == nil; from += each {
		err = db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
			for i := from; i < min(from+each, t.Bulk); i++ {
				err = errors.Join(err, tx.Put(ctx, bulkKey(i), []byte(bulkValue(i))))
			}
			return err
		})
	}
	return err
}

// countBulk counts the bulk until the context ends. A move must neither hide a key nor show it
// twice.
func (t *countTask) countBulk(ctx context.Context) (counts int, err error) {
	db, err := openCluster(context.WithoutCancel(ctx), t.Cluster, false)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	for wait.Sleep(ctx, bulkPause) {
		one, cancel := context.WithTimeout(context.WithoutCancel(ctx), claimTime)
		n, err := db.Count(one, bulkPrefix)
		cancel()
		switch {
		case err == nil && n != int64(t.Bulk):
			return counts, fmt.Errorf("at %v a count has found %d of %d keys that never change", time.Now(), n, t.Bulk)
		case err == nil:
			counts++
		case unexpected(err) != nil && !errors.Is(err, client.ErrTooOld): // a restart can take old versions
			return counts, err
		}
	}
	return counts, nil
}
