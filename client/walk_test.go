package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn/turn"
)

type batchFunction = func(context.Context, *client.Txn, []client.Pair) error

// marking counts each key of a batch at "seen/" and its name, and then calls a function.
func marking(then batchFunction) batchFunction {
	return func(ctx context.Context, tx *client.Txn, batch []client.Pair) error {
		for _, pair := range batch {
			expect(tx.Add(ctx, "seen/"+pair.Key, 1) == nil, "no add")
		}
		return then(ctx, tx, batch)
	}
}

// expectMarked checks that exactly some keys were counted, each once.
func (s *scene) expectMarked(want []string) {
	marks, err := s.db.Scan(s.ctx, client.ScanOptions{Prefix: "seen/"})
	var got []string
	for _, mark := range marks {
		expect(string(mark.Value) == "1", mark.Key, "was in", string(mark.Value), "batches")
		got = append(got, strings.TrimPrefix(mark.Key, "seen/"))
	}
	expect(err == nil && slices.Equal(got, want), got, err)
}

// sizesOfBatches walks the rows, and returns the number of keys in each batch.
func (s *scene) sizesOfBatches(limit int) (sizes []int) {
	_, err := s.db.Walk(s.ctx, client.ScanOptions{Prefix: "row/", Limit: limit}, marking(func(_ context.Context, _ *client.Txn, batch []client.Pair) error {
		sizes = append(sizes, len(batch))
		return nil
	}))
	expect(err == nil, err)
	return sizes
}

// protected lets the second batch of ten rows lose until it has a turn, and returns its keys.
func (s *scene) protected(purpose turn.Purpose, write function) (stable turn.Spans) {
	put(s.t, s.db, rows(0, 100)...)
	turns := s.requests(0, purpose)
	_, err := s.db.Walk(s.ctx, client.ScanOptions{Prefix: "row/", Limit: 10}, func(ctx context.Context, tx *client.Txn, batch []client.Pair) error {
		if batch[0].Key == row(10) && len(turns()) == 0 {
			s.runs++
			s.set(ctx, row(15), s.keyAt(0, "a"), s.keyAt(1, "a"), s.keyAt(2, "a")) // no shard is quiet
		}
		return write(ctx, tx)
	})
	expect(err == nil, err)
	for _, r := range turns() {
		stable = turn.Join(append(stable, r.Stable...))
	}
	return stable
}

var errEnough = errors.New("enough")

var walkScenes = []namedScene{
	{"a walk is resumed in either direction", "walk-reports-failed-batch", func(s *scene) {
		put(s.t, s.db, append(rows(0, 25), "a", "z")...)
		for _, reverse := range []bool{false, true} {
			of, err := client.ScanOptions{Prefix: "row/", Limit: 10, Reverse: reverse}, errEnough
			for s.runs = 0; errors.Is(err, errEnough); {
				of.After, err = s.db.Walk(s.ctx, of, marking(func(_ context.Context, _ *client.Txn, batch []client.Pair) error {
					slices.Reverse(batch) // the function owns it
					s.runs++
					if s.runs%2 == 1 {
						return errEnough
					}
					return nil
				}))
			}
			expect(err == nil && s.runs == 6 && of.After == map[bool]string{false: row(24), true: row(0)}[reverse], err, s.runs, of.After)
			s.expectMarked(rows(0, 25))
			last, err := s.db.Walk(s.ctx, of, func(context.Context, *client.Txn, []client.Pair) error { return errEnough })
			expect(err == nil && last == of.After, "after the end:", last, err)
			_, err = s.db.DeletePrefix(s.ctx, "seen/")
			expect(err == nil, err)
		}
	}},
	{"a batch is bounded in keys", "", func(s *scene) {
		put(s.t, s.db, rows(0, 600)...)
		sizes := s.sizesOfBatches(0)
		expect(slices.Equal(sizes, []int{256, 256, 88}), sizes)
	}},
	{"a batch is bounded in bytes", "batch-ignores-bytes walk-skips-rest-of-batch", func(s *scene) {
		for _, key := range rows(0, 5) {
			expect(s.db.Put(s.ctx, key, make([]byte, 600<<10)) == nil, "no put")
		}
		sizes := s.sizesOfBatches(100)
		expect(slices.Equal(sizes, []int{2, 2, 1}), sizes)
		s.expectMarked(rows(0, 5))
	}},
	{"a retried batch has the present keys", "walk-skips-rest-of-batch", func(s *scene) {
		put(s.t, s.db, rows(0, 6)...)
		_, err := s.db.Walk(s.ctx, client.ScanOptions{Prefix: "row/", Limit: 3}, marking(func(ctx context.Context, _ *client.Txn, batch []client.Pair) error {
			expect(len(batch) <= 3, batch)
			s.runs++
			if s.runs == 1 {
				s.set(ctx, row(0)+"a", row(0)+"b")
				return s.rival.Delete(ctx, row(1))
			}
			return nil
		}))
		expect(err == nil, err)
		s.expectMarked(slices.Concat([]string{row(0), row(0) + "a", row(0) + "b"}, rows(2, 6)))
	}},
	{"a walk ends although keys are appended", "walk-follows-appender", func(s *scene) {
		put(s.t, s.db, rows(0, 5)...)
		_, err := s.db.Walk(s.ctx, client.ScanOptions{Prefix: "row/", Limit: 2}, marking(func(ctx context.Context, _ *client.Txn, _ []client.Pair) error {
			s.runs++
			expect(s.runs <= 3, "it goes on")
			s.set(ctx, rows(10*s.runs, 10*s.runs+5)...)
			return nil
		}))
		expect(err == nil, err)
		s.expectMarked(rows(0, 5))
	}},
	{"a walk delays only the writers of its batch", "", func(s *scene) {
		stable := s.protected(turn.ForAttempt, func(ctx context.Context, tx *client.Txn) error { return tx.Put(ctx, "done", nil) })
		expect(stable.Has([]byte(row(15))) && !stable.Has([]byte(row(9))) && !stable.Has([]byte(row(20))), stable)
	}},
	{"so does a walk that writes nothing", "batch-scans-the-rest", func(s *scene) {
		stable := s.protected(turn.ForTimestamp, func(context.Context, *client.Txn) error { return nil })
		expect(stable.Has([]byte(row(15))) && !stable.Has([]byte(row(9))) && !stable.Has([]byte(row(20))), stable)
	}},
	{"mistakes are refused, even for an empty range", "", func(s *scene) {
		of := client.ScanOptions{After: "k"}
		last, err := s.db.Walk(s.ctx, of, nil)
		expect(errors.Is(err, client.ErrInvalid) && last == "k", last, err)
		_, err = s.db.Walk(s.ctx, of, marking(nil), client.Attempts(0))
		expect(errors.Is(err, client.ErrInvalid), err)
	}},
}

func TestWalks(t *testing.T) { playAll(t, walkScenes) }
