package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// namedScene is a scene with the mutants that it catches.
type namedScene struct {
	name, mutants string
	play          func(*scene)
}

func playAll(t *testing.T, all []namedScene) {
	t.Helper()
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if wrong := playScene(t, s.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// rows returns the keys of the rows from one number on, and below another.
func rows(from, to int) (keys []string) {
	for i := from; i < to; i++ {
		keys = append(keys, row(i))
	}
	return keys
}

func (s *scene) keysOf(r client.Reader, of client.ScanOptions) (keys []string) {
	for pair, err := range r.Scan(s.ctx, of) {
		expect(err == nil, err)
		keys = append(keys, pair.Key)
	}
	return keys
}

func (s *scene) count(r client.Reader, of client.ScanOptions) int {
	n, err := r.Count(s.ctx, of)
	expect(err == nil, err)
	return int(n)
}

// readers returns a transaction and a snapshot.
func (s *scene) readers() []client.Reader {
	snapshot, err := s.db.Snapshot(s.ctx)
	expect(err == nil, err)
	return []client.Reader{s.db.Begin(), snapshot}
}

var readerScenes = []namedScene{
	{"pages continue in both directions", "after-repeats-its-key after-ignores-direction", func(s *scene) {
		want := []string{"row/", "row/\x00", "row/a", "row/a\x00", "row/a\x00\x00", "row/b", "row/\xff", "row/" + strings.Repeat("\xff", txn.MaxKeyBytes-4)}
		put(s.t, s.db, append([]string{"a", "row", "row0", "z"}, want...)...)
		for _, r := range s.readers() {
			for _, reverse := range []bool{false, true} {
				of, got := client.ScanOptions{Prefix: "row/", Limit: 1, Reverse: reverse}, []string{}
				for page := s.keysOf(r, of); len(page) > 0 && len(got) <= len(want); page = s.keysOf(r, of) {
					got, of.After = append(got, page...), page[0]
				}
				expect(slices.Equal(got, want), got)
				slices.Reverse(want)
			}
		}
	}},
	{"a count equals the scan", "count-turns-after-around", func(s *scene) {
		put(s.t, s.db, append(rows(0, 20), "a", "z")...)
		for _, r := range s.readers() {
			for of, want := range map[client.ScanOptions]int{
				{}:                              22,
				{Prefix: "row/", Limit: 5}:      5,
				{Prefix: "row/", Limit: 50}:     20,
				{Prefix: "row/", After: row(4)}: 15,
				{Prefix: "row/", After: row(4), Reverse: true}:   4,
				{Prefix: "row/", After: "a"}:                     20,
				{Prefix: "row/", After: "a", Reverse: true}:      0,
				{Prefix: "row/", After: "z"}:                     0,
				{Start: row(3), End: row(9), After: row(1)}:      6,
				{Start: row(3), End: row(9), After: "row/0005x"}: 3,
			} {
				expect(s.count(r, of) == want && len(s.keysOf(r, of)) == want, of, s.count(r, of), s.keysOf(r, of))
			}
			_, err := r.Count(s.ctx, client.ScanOptions{After: strings.Repeat("k", txn.MaxKeyBytes+1)})
			expect(errors.Is(err, client.ErrTooLarge), err)
		}
	}},
	{"a count has the writes of its transaction", "count-adds-overwritten-key count-drops-absent-key count-adds-key-outside", func(s *scene) {
		put(s.t, s.db, rows(0, 5)...)
		tx, all := s.db.Begin(), client.ScanOptions{Prefix: "row/"}
		for i, step := range []struct {
			write func() error
			want  int
		}{
			{func() error { return tx.Put(s.ctx, row(7), nil) }, 6},
			{func() error { return tx.Put(s.ctx, row(1), nil) }, 6},
			{func() error { return tx.Delete(s.ctx, row(2)) }, 5},
			{func() error { return tx.Delete(s.ctx, row(8)) }, 5},
			{func() error { return tx.Add(s.ctx, row(9), 1) }, 6},
			{func() error { return tx.Put(s.ctx, "row0", nil) }, 6},
		} {
			expect(step.write() == nil && s.count(tx, all) == step.want && len(s.keysOf(tx, all)) == step.want, "step", i, s.count(tx, all))
		}
		expect(tx.Commit(s.ctx) == nil && s.count(s.db.Begin(), all) == 6, "the commit differs")
	}},
	{"a count is validated as far as it has counted", "limited-count-reads-all", func(s *scene) {
		put(s.t, s.db, rows(0, 20)...)
		whole, limited := s.db.Begin(), s.db.Begin()
		s.count(whole, client.ScanOptions{Prefix: "row/"})
		s.count(limited, client.ScanOptions{Prefix: "row/", Limit: 5})
		s.set(s.ctx, row(30))
		expect(errors.Is(whole.Commit(s.ctx), client.ErrConflict), "a phantom")
		expect(limited.Commit(s.ctx) == nil, "a conflict beyond the limit")
	}},
	{"a snapshot counts and looks up the past", "", func(s *scene) {
		put(s.t, s.db, rows(0, 3*txn.MaxScanVisits+100)...)
		before, err := s.db.Lookup(s.ctx, row(0))
		past := s.readers()[1]
		expect(errors.Join(err, s.rival.Delete(s.ctx, row(0)), s.rival.Delete(s.ctx, row(1)), s.rival.Put(s.ctx, "row/new", nil)) == nil, "no writes")
		pairs, err := past.LookupAll(s.ctx, row(0), "row/new")
		expect(err == nil && pairs[0].Version == before.Version && pairs[1].Value == nil, pairs, err)
		expect(s.count(past, client.ScanOptions{Prefix: "row/", Reverse: true}) == 3*txn.MaxScanVisits+100, "the count is of the present")
	}},
	{"LookupAll tells an empty value from none", "", func(s *scene) {
		expect(s.db.Put(s.ctx, "empty", nil, client.WithTTL(patience)) == nil, "no put")
		want, _ := s.db.Lookup(s.ctx, "empty")
		tx := s.db.Begin()
		expect(tx.Put(s.ctx, "own", nil) == nil, "no put")
		pairs, err := tx.LookupAll(s.ctx, "none", "empty", "own", "empty")
		expect(err == nil && len(pairs) == 4, err)
		expect(pairs[0].Key == "none" && pairs[0].Value == nil && pairs[0].Version == 0, pairs[0])
		expect(pairs[1].Value != nil && pairs[1].Version == want.Version && pairs[1].Expires.Equal(want.Expires), pairs[1], want)
		expect(pairs[2].Value != nil && pairs[2].Version == 0 && pairs[3].Version == want.Version, pairs[2:])
	}},
	{"later versions of many and of large values", "", func(s *scene) {
		keys := append(rows(0, 3*txn.MaxReadKeys+100), "{t}1", "{t}2")
		put(s.t, s.db, keys...)
		large := make([]byte, txn.MaxValueBytes)
		expect(errors.Join(s.db.Put(s.ctx, "{t}1", large), s.db.Put(s.ctx, "{t}2", large)) == nil, "no puts")
		tx := s.db.Begin()
		_, err := tx.GetAll(s.ctx, keys...)
		expect(err == nil, err)
		pairs, err := tx.LookupAll(s.ctx, keys...)
		expect(err == nil && !slices.ContainsFunc(pairs, func(p client.Pair) bool { return p.Version == 0 }), err)
	}},
	{"a page, its ETags and its total take three requests", "", func(s *scene) {
		for i := range 200 {
			put(s.t, s.db, row(i), fmt.Sprintf("{index}%04d", i))
		}
		page := func(ctx context.Context, tx *client.Txn) error {
			index := s.keysOf(tx, client.ScanOptions{Prefix: "{index}", After: "{index}0049", Limit: 50})
			pairs, err := tx.LookupAll(ctx, rows(50, 100)...)
			expect(len(index) == 50 && err == nil && pairs[49].Version > 0 && s.count(tx, client.ScanOptions{Prefix: "{index}"}) == 200, index, err)
			return nil
		}
		expect(s.db.View(s.ctx, page) == nil, "no view") // the client learns that the keys are old
		seen := s.fake.requests(int(s.db.ShardOf("{index}")))
		expect(s.db.View(s.ctx, page) == nil, "no view")
		got := seen()
		expect(got[wire.KindScan] == 2 && got[wire.KindRead] == 1 && got[wire.KindValidate] == 0, got)
	}},
}

func TestReaders(t *testing.T) { playAll(t, readerScenes) }
