package anodetest

import (
	"testing"

	"github.com/anodekv/anode/internal/feature"
)

// A new shard rises in steps, the last of them after it has asked all others.
func TestAClusterBeginsWithAllFeatures(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		if !Start(t, Nodes(nodes), Shards(16)).hasLevel(t.Context(), feature.Newest) {
			t.Errorf("%d nodes begin below level %d", nodes, feature.Newest)
		}
	}
}
