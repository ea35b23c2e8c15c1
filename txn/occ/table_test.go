package occ

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/anodekv/anode/txn"
)

// The table agrees with a map while it grows, reuses locks and shrinks.
func TestTableIsAMap(t *testing.T) {
	got, want, r := newTable(), map[string]*lock{}, rand.New(rand.NewPCG(1, 2))
	var key []byte
	for range 6 * keptBuckets {
		n := r.IntN(3 * keptBuckets)
		key = fmt.Append(key[:0], n, strings.Repeat("k", n%(2*keptKeyBytes)))
		switch l := got.get(key); {
		case l != want[string(key)]:
			t.Fatalf("%q has the lock %+v, want %+v", key, l, want[string(key)])
		case l == nil:
			l = got.getOrAdd(key)
			if want[string(key)] = l; l.reads != 0 || got.getOrAdd(key) != l {
				t.Fatalf("the new lock of %q is %+v", key, l)
			}
			l.reads++
		default:
			got.remove(l)
			delete(want, string(key))
		}
	}
	if got.len != len(want) || len(got.buckets) <= keptBuckets {
		t.Fatalf("%d locks in %d buckets, want %d", got.len, len(got.buckets), len(want))
	}
	for l := range got.all() {
		if want[string(l.key)] != l {
			t.Fatalf("%+v is in the table", l)
		}
		delete(want, string(l.key))
		got.remove(l)
	}
	if len(want) > 0 || got.len > 0 || len(got.buckets) != minBuckets || len(got.free) > keptLocks {
		t.Errorf("%d locks were missing; %d are left, with %d buckets and %d free ones", len(want), got.len, len(got.buckets), len(got.free))
	}
}

// turnover returns a function that validates and locks a transaction, and unlocks an earlier one.
func turnover() func() {
	s, works, seq := NewSet(), make([]txn.Work, 256), uint64(0)
	for i := range 8 * len(works) {
		w, key := &works[i/8], fmt.Appendf(nil, "key-%012d", i)
		w.Reads, w.Writes = append(w.Reads, txn.Read{Key: key}), append(w.Writes, txn.Write{Key: key})
	}
	return func() {
		seq++
		id, work := txn.ID{Seq: seq}, &works[seq%uint64(len(works))]
		if _, blocked := s.Blocker(id, work); !blocked {
			s.Lock(id, work)
		}
		s.Unlock(txn.ID{Seq: seq - 32})
	}
}

func TestLocksAllocateNothing(t *testing.T) {
	next := turnover()
	for range 1000 {
		next()
	}
	if n := testing.AllocsPerRun(1000, next); n != 0 {
		t.Errorf("%v allocations for a transaction", n)
	}
}

func BenchmarkLocks(b *testing.B) {
	next := turnover()
	b.ReportAllocs()
	for b.Loop() {
		next()
	}
}
