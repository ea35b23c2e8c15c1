package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// keptWhileAhead overwrites a key every second while the shard's clock stands still. It returns
// what is wrong with the number of versions. A scan keeps only the last ones.
func keptWhileAhead(t *testing.T) string {
	o := keeper(t, 10*wire.Second, 1<<30)
	o.logAt(txn.Timestamp(3600*wire.Second), o.overwrite(1, "k", 1))
	for i := range uint64(60) {
		o.logAt(txn.Timestamp(o.now), o.overwrite(2+i, "k", 1))
		o.scan(txn.ScanRequest{})
		o.turn(wire.Second)
		if n := o.Stats().Store.Versions; n > 13 || n < min(int(i)+2, 10) {
			return fmt.Sprintf("%d versions after %d s, with a retention of 10 s", n, i+1)
		}
	}
	return ""
}

func TestOldVersionsGoWhileTheClockIsAhead(t *testing.T) {
	if why := keptWhileAhead(t); why != "" {
		t.Error(why)
	}
}
