//go:build !race

// The race detector allocates where the product does not.

package participant

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/txn"
)

// A shard sends its snapshot while it serves. The garbage of a piece does not grow with its size.
func TestPiecesLeaveNoGarbage(t *testing.T) {
	s := newState()
	for i := range 10_000 {
		s.store.Put(fmt.Appendf(nil, "key-%08d", i), make([]byte, 100), txn.Position{Op: 1, Index: uint32(i)}, 1)
	}
	snapshot := s.Snapshot()
	const budget = 40_000
	piece := func() {
		if data, _, _, err := snapshot.Piece(nil, budget); err != nil || len(data) != budget {
			t.Fatalf("%d bytes, %v", len(data), err)
		}
	}
	piece()
	if n := testing.AllocsPerRun(20, piece); n > 10 {
		t.Errorf("a piece of some 300 keys takes %v allocations", n)
	}
}
