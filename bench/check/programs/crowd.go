package programs

import (
	"context"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// wideShare is the share of a crowd's updates that read too many keys to be decided on the fast
// path. They are merged also while the client prefers the fast path.
const wideShare = 0.7

// UsePair reads a pair of the keys of a crowd, and usually writes them. It reports whether it has
// committed writes.
func (w *Worker) UsePair(ctx context.Context, pair int) bool {
	keys := []string{w.Keys.Key(Own, 2*pair), w.Keys.Key(Own, 2*pair+1)}
	if w.Chance(0.25) {
		w.ViewKeys(ctx, keys...)
		return false
	}
	var unused []string // nobody writes them, and they are in the shard of the first key
	if w.Chance(wideShare) {
		for i := range wire.ProposalCells - 1 {
			unused = append(unused, fmt.Sprintf("%s{%[1]s}%d", keys[0], i))
		}
	}
	return w.Update(ctx, func(ctx context.Context, t Tx) error {
		if _, err := t.Read(ctx, keys...); err != nil {
			return err
		}
		if _, err := t.Peek(ctx, unused...); err != nil {
			return err
		}
		for _, key := range keys {
			if err := t.Write(ctx, key, w.Unique()); err != nil {
				return err
			}
		}
		return nil
	})
}
