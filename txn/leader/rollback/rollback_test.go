package rollback

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// To load 100 GB can take 20 minutes. A shard that gave up before would split transactions.
func TestLargeShardsAreAwaitedWhileTheyLoad(t *testing.T) {
	if d := patienceFor(100e9, 2); d < 20*60*wire.Second {
		t.Errorf("%d s", d/wire.Second)
	}
}
