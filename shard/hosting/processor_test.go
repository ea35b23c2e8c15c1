package hosting

import (
	"testing"

	"github.com/anodekv/anode/paxos/fitness"
)

func TestANodeReportsAtOnceThatItsRoomHasGone(t *testing.T) {
	var p Processor
	for i, c := range []struct {
		used, spare fitness.Millicores
		urgent      bool
	}{{10, 900, false}, {10, 600, false}, {300, 60, true}, {300, 50, false}, {300, 10, true}, {300, 10, true}, {10, 900, false}} {
		urgent := p.Add(Sample{Load: fitness.Load{Cores: 1000, Used: c.used, Spare: c.spare}})
		if urgent != c.urgent {
			t.Errorf("measurement %d is urgent: %v", i, urgent)
		}
	}
}
