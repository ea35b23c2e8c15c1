package mvcc

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

func sixDigits(i int) []byte { return fmt.Appendf(nil, "%06d", i) }

// countAll adds up the counts of a range, and returns how many there were.
func countAll(s *Store, start, end []byte, time txn.Timestamp, steps int) (sum Count, calls int) {
	for more := true; more; calls++ {
		c := s.Count(start, end, time, steps)
		sum.Keys, sum.Bytes, sum.Changed = sum.Keys+c.Keys, sum.Bytes+c.Bytes, max(sum.Changed, c.Changed)
		start, more = c.Next, c.Next != nil
	}
	return sum, calls
}

// miscounts compares a count with a walk.
func miscounts(s *Store, start, end []byte, time txn.Timestamp, steps int) string {
	var want Count
	for key, v := range s.Walk(start, end, time, false) {
		want.Changed = max(want.Changed, v.At.Op)
		if !v.Deleted {
			want.Keys++
			want.Bytes += uint64(len(key) + len(v.Value))
		}
	}
	got, _ := countAll(s, start, end, time, steps)
	if got.Keys != want.Keys || got.Bytes != want.Bytes || got.Changed < want.Changed {
		return fmt.Sprintf("from %q to %q at %d: counted %+v, want %+v", start, end, time, got, want)
	}
	return ""
}

// countsWrongly counts the present and the past while leaves and regions change, split and merge.
func countsWrongly() string {
	const keys = 3 * regionLeaves * leafKeys
	s, r, op := New(), rand.New(rand.NewPCG(2, 0)), wire.Op(1)
	put := func(key []byte) {
		s.Put(key, make([]byte, r.IntN(2*longValue)), txn.Position{Op: op}, txn.Timestamp(op))
	}
	for i := range keys {
		put(sixDigits(i))
	}
	for round := range 90 {
		op++
		at := r.IntN(keys)
		switch round % 6 {
		case 0:
			put(sixDigits(at))
		case 1:
			s.Delete(sixDigits(at), txn.Position{Op: op}, txn.Timestamp(op))
		case 2:
			for i := range r.IntN(50 * leafKeys) {
				put(fmt.Append(sixDigits(at), i))
			}
		case 3:
			s.Rollback(txn.Timestamp(op - wire.Op(r.IntN(3))))
		case 4:
			s.Remove(sixDigits(at))
		case 5:
			put(fmt.Append(sixDigits(at), "x"))
		}
		if round%10 == 0 {
			s.Snapshot()
		}
		start := r.IntN(keys)
		wrong := miscounts(s, nil, nil, txn.Timestamp(op-1), 1<<20) + miscounts(s, nil, nil, Now, 1<<20) +
			miscounts(s, sixDigits(start), sixDigits(start+r.IntN(keys)), Now, 1+r.IntN(1000))
		if wrong != "" {
			return fmt.Sprintf("round %d: %s", round, wrong)
		}
	}
	return ""
}

// countsMovedLeaves lets a leaf change its region, whose other leaves stay as they are.
func countsMovedLeaves() string {
	s := New()
	put := func(i int) { s.Put(sixDigits(i), nil, txn.Position{Op: 1}, 1) }
	n := 0
	for ; n < (regionLeaves/2+regionLeaves)*leafKeys; n++ { // the second region is full
		put(n)
	}
	wrong := miscounts(s, nil, nil, Now, 1<<20)
	put(n)
	wrong += miscounts(s, nil, nil, Now, 1<<20)

	bound := regionLeaves / 2 * leafKeys // of the second region
	for i := range leafKeys - sparseLeaf {
		s.Remove(sixDigits(bound + i))
		s.Remove(sixDigits(bound - 1 - i))
	}
	wrong += miscounts(s, nil, nil, Now, 1<<20)
	s.Remove(sixDigits(bound - leafKeys))
	return wrong + miscounts(s, nil, nil, Now, 1<<20)
}

func TestCountsAgreeWithWalks(t *testing.T) {
	if wrong := countsWrongly() + countsMovedLeaves(); wrong != "" {
		t.Error(wrong)
	}
}

func TestACountPassesOverWhatHasNotChanged(t *testing.T) {
	const keys, steps = 8 * regionLeaves * leafKeys, 2 * regionLeaves
	s := New()
	for i := range keys {
		s.Put(sixDigits(i), nil, txn.Position{Op: 1}, 1)
	}
	if _, calls := countAll(s, nil, nil, Now, steps); calls < keys/steps {
		t.Errorf("the first count looks at %d keys in %d calls", keys, calls)
	}
	countAll(s, nil, nil, Now, 1<<20)
	s.Delete(sixDigits(keys/2), txn.Position{Op: 2}, 2)
	if sum, calls := countAll(s, nil, nil, Now, steps); calls != 1 || sum.Keys != keys-1 {
		t.Errorf("after one delete: %d keys in %d calls", sum.Keys, calls)
	}
}
