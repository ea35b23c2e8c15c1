package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/twopc"
)

// The feature level of a shard only rises, and is a part of its state.
func TestTheLevelOnlyRises(t *testing.T) {
	o, other := newOne(t), newOne(t)
	if o.Level() != feature.First {
		t.Errorf("a shard begins at level %d", o.Level())
	}
	for _, to := range []wire.Level{3, 2, 3} {
		o.log(Encode(wire.KindLevel, enc(&twopc.Level{To: to})))
		other.log(Encode(wire.KindAdvance, enc(&twopc.Advance{})))
		if o.Level() != 3 {
			t.Fatalf("raised to %d: level %d", to, o.Level())
		}
		if o.Hash() == other.Hash() {
			t.Error("the hash does not depend on the level")
		}
	}
}
