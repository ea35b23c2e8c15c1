package leader

import (
	"testing"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// The shard's clock stands still, and a key is overwritten every second.
func TestOldVersionsGoWhileTheClockIsAhead(t *testing.T) {
	o := keeper(t, 10*wire.Second, 1<<30)
	o.logAt(txn.Timestamp(3600*wire.Second), o.overwrite(1, "k", 1))
	for i := range uint64(60) {
		o.logAt(txn.Timestamp(o.now), o.overwrite(2+i, "k", 1))
		o.turn(wire.Second)
		if n := o.Stats().Store.Versions; n > 13 || n < min(int(i)+2, 10) {
			t.Fatalf("%d versions after %d s, with a retention of 10 s", n, i+1)
		}
	}
}
