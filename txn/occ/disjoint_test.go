package occ

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"pgregory.net/rapid"
)

// Many ranges are validated in one pass, with the same result as one by one.
func TestRangesHoldIfEachOfThemDoes(t *testing.T) {
	bound := rapid.Custom(func(t *rapid.T) []byte {
		return []byte(rapid.StringMatching(`[a-d]{0,2}`).Draw(t, "bound"))
	})
	rapid.Check(t, func(t *rapid.T) {
		store := mvcc.New()
		for op := range rapid.IntRange(0, 12).Draw(t, "ops") {
			key := append(bound.Draw(t, "key"), 'x')
			if rapid.Bool().Draw(t, "delete") {
				del(store, string(key), wire.Op(op+1))
			} else {
				put(store, string(key), wire.Op(op+1))
			}
		}
		var ranges []txn.Range
		for range rapid.IntRange(0, 6).Draw(t, "ranges") {
			at := txn.After(wire.Op(rapid.IntRange(0, 12).Draw(t, "at")))
			ranges = append(ranges, txn.Range{Start: bound.Draw(t, "start"), End: bound.Draw(t, "end"), At: at})
		}
		want := true
		for _, r := range ranges {
			_, changed := store.ChangedIn(r.Start, r.End, r.At)
			want = want && !changed
		}
		if ok, key := rangesHold(store, ranges); ok != want {
			t.Fatalf("%+v: %v on %q, want %v", ranges, ok, key, want)
		}
		pieces := disjoint(ranges)
		for i := 1; i < len(pieces); i++ {
			if before := pieces[i-1].End; len(before) == 0 || bytes.Compare(before, pieces[i].Start) > 0 {
				t.Fatalf("%+v overlap", pieces)
			}
		}
	})
}

// crowded returns a store with this number of keys, and a transaction whose ranges cover all of
// them this many times.
func crowded(keys, ranges int) (*mvcc.Store, *txn.Work) {
	store, work := mvcc.New(), &txn.Work{}
	for i := range keys {
		put(store, fmt.Sprintf("key/%08d", i), 1)
	}
	for i := range ranges {
		work.Ranges = append(work.Ranges, txn.Range{At: txn.After(wire.Op(2 + i%100))})
	}
	return store, work
}

// A datagram has room for 4,000 ranges. To validate them takes about as long as to validate one.
// With a pass for each range it took seconds.
func TestManyRangesCostOnePass(t *testing.T) {
	store, work := crowded(25_000, 4_000)
	one := txn.Work{Ranges: work.Ranges[:1]}
	took := func(w *txn.Work) time.Duration {
		best := time.Hour
		for range 5 {
			began := time.Now()
			if ok, key := NewSet().Check(store, id(1), w); !ok {
				t.Fatalf("it fails on %q", key)
			}
			best = min(best, time.Since(began))
		}
		return best
	}
	var single, many time.Duration
	for range 10 { // the machine may be busy with something else
		if single, many = took(&one), took(work); many < time.Duration(len(work.Ranges)/10)*single {
			return
		}
	}
	t.Errorf("%d ranges took %v, one takes %v", len(work.Ranges), many, single)
}

func BenchmarkCheckRanges(b *testing.B) {
	for _, n := range []int{1, 4_000} {
		store, work := crowded(25_000, n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				NewSet().Check(store, id(1), work)
			}
		})
	}
}

func BenchmarkCheckOneLargeRange(b *testing.B) {
	store, work := crowded(1_000_000, 1)
	for b.Loop() {
		NewSet().Check(store, id(1), work)
	}
}
