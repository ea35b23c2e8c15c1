package server

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
)

// A node logs the loss of its offloads if its configuration requires them, and not if they are
// optional.
func TestMissingOffloadsAreAWarning(t *testing.T) {
	for mode, want := range map[offload.Mode]int{offload.On: 1, offload.Auto: 0, offload.Off: 0} {
		n := newNode(Config{Offload: mode}, nil)
		n.offloads.setNoDevice("no privilege")
		if all := n.Problems(t.Context()); len(all) != want || want > 0 && (!admin.Ready(all) || !strings.Contains(all[0].Text, "no privilege")) {
			t.Errorf("offload %v: %+v", mode, all)
		}
	}
}
