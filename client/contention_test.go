package client_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Each attempt has one read that may wait for its turn. After a conflict it names all keys of the
// last attempt, and the time since the first one.
func TestARetryWaitsForAllItsKeysAtOnce(t *testing.T) {
	const think = 2 * time.Millisecond
	for _, calls := range [][][]string{{{"a", "b"}}, {{"a"}, {"b"}}} {
		f := newFake(t, 1)
		db, runs := f.open(), 0
		var reads []txn.ReadRequest
		f.on(0, func(g *fakeShard) {
			g.watch = func(fr wire.Frame) {
				var r txn.ReadRequest
				if fr.Kind == wire.KindRead && txn.ReadRequestBody.Decode(fr.Body, &r) == nil && r.ForUpdate &&
					!slices.ContainsFunc(reads, func(seen txn.ReadRequest) bool { return seen.Nonce == r.Nonce }) {
					reads = append(reads, r)
				}
			}
		})
		err := db.Update(within(t, patience), func(ctx context.Context, tx *client.Txn) (err error) {
			for _, keys := range calls {
				if _, err := tx.GetAll(ctx, keys...); err != nil {
					return err
				}
			}
			if runs++; runs == 1 {
				time.Sleep(think)
				err = db.Put(ctx, "b", nil)
			}
			return errors.Join(err, tx.Put(ctx, "b", nil))
		})
		f.on(0, func(*fakeShard) {
			if err != nil || len(reads) != 2 || reads[0].Age != 0 || reads[1].Age < wire.Duration(think) || len(reads[1].Keys) != 2 {
				t.Errorf("%v: the reads for update are %+v, %v", calls, reads, err)
			}
		})
	}
}
