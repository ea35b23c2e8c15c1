package mvcc

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Searches by shortcuts find what a walk along the chain finds, while it is cut at both ends, and
// after its depth has wrapped around.
func TestLongChains(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 1)), New()
	put(s, "hot", "first", 1)
	put(s, "hot", "second", 2)
	oldest, _ := s.past.get(s.past.next - 1)
	oldest.item().depth = math.MaxUint32 - 500
	snapshot := s.Snapshot()
	for op := wire.Op(3); op < 6000; op++ {
		key := []string{"hot", "hot", "hot", "warm"}[r.IntN(4)]
		switch x, now := r.IntN(200), txn.Timestamp(op*10); {
		case x == 0:
			s.Collect(now - txn.Timestamp(1000+r.IntN(20_000)))
		case x == 1:
			s.Rollback(now - txn.Timestamp(r.IntN(500)))
		case x == 2:
			checkChains(t, r, snapshot)
			s.Release(snapshot)
			snapshot = s.Snapshot()
		case x < 40:
			del(s, key, op)
		default:
			put(s, key, key, op)
		}
	}
}

func checkChains(t *testing.T, r *rand.Rand, s *Reader) {
	for key, versions := range s.Chains() {
		for i, want := range versions {
			if got, ok := s.At(key, want.At); !ok || !same(got, want) {
				t.Fatalf("%s at %v: %+v", key, want.At, got)
			}
			if got, ok := s.AtTime(key, want.Time-1); ok != (i > 0) || ok && !same(got, versions[i-1]) {
				t.Fatalf("%s before %d: %+v", key, want.Time, got)
			}
		}
		for _, skip := range []int{0, r.IntN(len(versions)), len(versions) - 1, len(versions)} {
			var got []Version
			s.VersionsFrom(key, skip, func(k []byte, index int, v *Version) bool {
				if string(k) != string(key) || index != skip+len(got) {
					return false
				}
				got = append(got, *v)
				return true
			})
			if !slices.EqualFunc(got, versions[skip:], same) {
				t.Fatalf("%s from %d: %d of %d versions", key, skip, len(got), len(versions))
			}
		}
	}
}
