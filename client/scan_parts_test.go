package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn/turn"
)

func row(i int) string { return fmt.Sprintf("row/%04d", i) }

// batch is a function that reads the first keys of a table of 1,000, and writes another key.
type batch struct {
	opts client.ScanOptions
	// breaksAt is the number of keys after which its loop breaks, or 0.
	breaksAt int
	// deletes is the number of first keys that it deletes before the scan.
	deletes int
}

// rowAt returns the key at a place in the order of the scan.
func (b batch) rowAt(i int) string {
	if b.opts.Reverse {
		return row(999 - i)
	}
	return row(i)
}

// run loses two attempts, because the rival deletes the first row in each. It returns the keys that
// the third attempt has read.
func (b batch) run(s *scene) (keys []string) {
	expect(s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error {
		for i := range 1000 {
			_ = tx.Put(ctx, row(i), nil) // the commit fails, too
		}
		return nil
	}) == nil, "no rows")
	err := s.update(func(ctx context.Context, tx *client.Txn) error {
		for i := range b.deletes {
			expect(tx.Delete(ctx, b.rowAt(2+i)) == nil, "no delete")
		}
		keys = nil
		for pair, err := range tx.Scan(ctx, b.opts) {
			expect(err == nil, err)
			if keys = append(keys, pair.Key); len(keys) == b.breaksAt {
				break
			}
		}
		if s.runs <= 2 {
			expect(s.rival.Delete(ctx, b.rowAt(s.runs-1)) == nil, "no delete")
		}
		return tx.Put(ctx, "done", nil)
	})
	expect(err == nil && s.runs == 3, err, s.runs)
	return keys
}

// The turn of a batch has all keys that the batch reads, and leaves the rest of the table alone.
func TestTheTurnOfABatchSparesTheTable(t *testing.T) {
	for name, b := range map[string]batch{
		"a limit":             {opts: client.ScanOptions{Prefix: "row/", Limit: 100}},
		"a limit in reverse":  {opts: client.ScanOptions{Prefix: "row/", Limit: 100, Reverse: true}},
		"a loop that breaks":  {opts: client.ScanOptions{Prefix: "row/"}, breaksAt: 100},
		"own deletes":         {opts: client.ScanOptions{Prefix: "row/", Limit: 100}, deletes: 30},
		"a range without end": {opts: client.ScanOptions{Start: "row/", Limit: 100}},
	} {
		t.Run(name, func(t *testing.T) {
			wrong := playScene(t, func(s *scene) {
				turns := s.requests(0, turn.ForAttempt)
				keys := b.run(s)
				var want []string
				for i := range 100 {
					want = append(want, b.rowAt(2+b.deletes+i))
				}
				expect(slices.Equal(keys, want), keys)
				var stable turn.Spans
				for _, r := range turns() {
					stable = turn.Join(append(stable, r.Stable...))
				}
				expect(stable.Has([]byte(want[99])), "the turn lacks the last key of the batch")
				expect(!stable.Has([]byte(b.rowAt(900))), "the turn has the whole table")
			})
			if wrong != "" {
				t.Error(wrong)
			}
		})
	}
}
