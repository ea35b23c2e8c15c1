package torture

import (
	"context"
	"fmt"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

const (
	chaffPrefix = "chaff/"
	// mostChaffKeys bounds the chaff. With more ballast there is none, because it would take too
	// long, or not fit into nodes that are nearly full.
	mostChaffKeys = 100_000
)

// deleteInBulk fills one shard with chaff in odd rounds, and deletes that in the next round. The
// chaff is as large as all ballast, so its shard shrinks enough to trim its files during faults.
func (t *ballastTask) deleteInBulk(over context.Context, db *client.Client) error {
	if t.Keys > mostChaffKeys {
		return nil
	}
	if t.Round%2 == 0 {
		return deleteChaff(over, db)
	}
	keys := make([]string, t.Keys)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s{%d}%d", chaffPrefix, t.Round, i)
	}
	for batch := range slices.Chunk(keys, ballastBatch) {
		if err := untilDone(over, func(ctx context.Context) error { return putBallast(ctx, db, batch) }); err != nil {
			return err
		}
	}
	return nil
}

// deleteChaff deletes all chaff. Until the round is over, none may come back.
func deleteChaff(over context.Context, db *client.Client) error {
	err := untilDone(over, func(ctx context.Context) error {
		_, err := db.DeletePrefix(ctx, chaffPrefix)
		return err
	})
	for err == nil && wait.Sleep(over, claimTime) {
		var left []client.Pair
		err = untilDone(over, func(ctx context.Context) (err error) {
			left, err = db.Scan(ctx, client.ScanOptions{Prefix: chaffPrefix, Limit: 1, KeysOnly: true})
			return err
		})
		if len(left) > 0 {
			return fmt.Errorf("key %q was deleted, and is back", left[0].Key)
		}
	}
	return err
}

// untilDone retries a call until it succeeds, or the round is over. It returns only an error that
// no fault explains.
func untilDone(over context.Context, call func(context.Context) error) error {
	for over.Err() == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(over), claimTime)
		err := call(ctx)
		cancel()
		if err == nil || unexpected(err) != nil {
			return err
		}
		wait.Sleep(over, retryPause)
	}
	return nil
}
