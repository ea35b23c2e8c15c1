package mvcc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// missesAChange compares searches by marks with those that look at each key, while leaves and
// regions split and merge, and keys are hidden and shown.
func missesAChange() string {
	const keys = 4 * regionLeaves * leafKeys
	s, r, op := New(), rand.New(rand.NewPCG(1, 0)), wire.Op(1)
	name := func(i int) []byte { return fmt.Appendf(nil, "%06d", i) }
	put := func(i int) { s.Put(name(i), nil, txn.Position{Op: op}, txn.Timestamp(op)) }
	for i := range keys {
		put(i)
	}
	for round := range 100 {
		op++
		s.Hide([]func([]byte) bool{nil, nil, func(key []byte) bool { return key[5] < '5' }}[round%3])
		at := r.IntN(keys)
		put(at)
		for i := at - r.IntN(2000); i < at+leafKeys; i++ {
			switch _, found := s.Latest(name(i)); {
			case i == at:
			case found:
				s.Remove(name(i))
			default: // an old version, which must not hide the mark of the new one
				s.Put(name(i), nil, txn.Position{Op: 1}, 1)
			}
		}
		for since := op - min(op, 2); since < op; since++ {
			start := name(r.IntN(at + 1))
			var want []byte
			for key, v := range s.Walk(start, nil, Now, false) {
				if v.At.Op > since && !s.hidden.has(key) {
					want = key
					break
				}
			}
			if got, _ := s.ChangedIn(start, nil, txn.After(since)); !bytes.Equal(got, want) {
				return fmt.Sprintf("round %d: the first change after op %d is %q, want %q", round, since, got, want)
			}
		}
	}
	return ""
}

// seesAHiddenKey validates a range in a leaf that another key has marked.
func seesAHiddenKey() string {
	s := New()
	s.Hide(func(key []byte) bool { return key[0] == 'a' })
	s.Put([]byte("a"), nil, txn.Position{Op: 2}, 2)
	s.Put([]byte("c"), nil, txn.Position{Op: 3}, 3)
	if _, changed := s.ChangedIn(nil, []byte("b"), txn.After(1)); changed {
		return "a hidden key conflicts with a scan"
	}
	return ""
}

func TestMarksHideNoChange(t *testing.T) {
	if wrong := missesAChange() + seesAHiddenKey(); wrong != "" {
		t.Error(wrong)
	}
}

func TestManyHiddenKeysExpireAfterTheyAreShown(t *testing.T) {
	const keys = 3 * hiddenStep
	s := New()
	for i := range keys {
		s.PutVersion(fmt.Append(nil, i), &Version{At: txn.Position{Op: 1}, Time: 1, Expires: 2})
	}
	s.Hide(func([]byte) bool { return true })
	for step := 1; step <= 3; step++ {
		for key := range s.SomeDue(2) {
			t.Fatalf("%s is due", key)
		}
		if n := s.hidden.overdue.Len(); n != step*hiddenStep {
			t.Fatalf("%d steps have passed %d keys", step, n)
		}
	}
	s.Hide(nil)
	if !s.Hides() || s.expiries.len() != hiddenStep {
		t.Errorf("%d keys are listed at once", s.expiries.len())
	}
	due := 0
	for range s.Due(2) {
		due++
	}
	if due != keys || s.Hides() {
		t.Errorf("%d keys are due", due)
	}
}
