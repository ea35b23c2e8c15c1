package txn

import (
	"math"
	"testing"
)

// The stamps of all parts are after the end of the time before, and before the end of their own.
func TestStampsLeaveRoomForAllParts(t *testing.T) {
	for seq := range uint64(100_000) {
		first := StampOf(ID{Client: ClientID(seq * seq), Seq: seq}, 7)
		last := first.OfPart(MaxParts - 1)
		if first.OfPart(0) != first || first.Tie == 0 || first.Tie > math.MaxInt32+1 || !first.Before(last) || !last.Before(EndOf(7)) {
			t.Fatalf("the parts have the stamps from %v to %v", first, last)
		}
	}
}
