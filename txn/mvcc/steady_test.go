package mvcc

import (
	"math"
	"strings"
	"testing"

	"github.com/anodekv/anode/txn"
)

// Keys are due in the order of their times of day, whichever clock they expire by.
func TestAShiftMovesOnlySteadyExpiries(t *testing.T) {
	s := New()
	for key, v := range map[string]Version{"a": {Expires: 10}, "b": {Steady: 20}, "c": {Expires: 30}, "d": {Steady: 40}, "e": {Expires: 50},
		"z": {Steady: math.MaxInt64}} {
		s.PutVersion([]byte(key), &v)
	}
	for _, c := range []struct {
		shift, until, next txn.Timestamp
		due                string
	}{{0, 50, 10, "abcde"}, {0, 25, 10, "ab"}, {10, 50, 10, "abcde"}, {15, 54, 10, "acbe"}, {100, 200, 10, "acebd"}, {-15, 30, 5, "badc"}, {-15, 9, 5, "b"}} {
		s.SetShift(c.shift)
		for limit := 1; limit <= len(c.due)+1; limit++ {
			var due strings.Builder
			for key := range s.Due(c.until) {
				if due.Write(key); due.Len() == limit {
					break
				}
			}
			if next, _ := s.NextExpiry(); due.String() != c.due[:min(limit, len(c.due))] || next != c.next {
				t.Errorf("%+v, limit %d: %q are due, the next at %d", c, limit, due.String(), next)
			}
		}
	}
	if n := s.Stats().Expiring; n != 6 {
		t.Errorf("%d keys expire", n)
	}
}
