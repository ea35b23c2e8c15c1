package torture

import (
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/shard/admin"
)

func TestWritesCountAnewInEachGeneration(t *testing.T) {
	if wrong := miscountedWrites(); wrong != "" {
		t.Error(wrong)
	}
}

// miscountedWrites lets a survivor pass a cold start between two polls.
func miscountedWrites() string {
	first, r := firstOps{}, admin.ReplicaStatus{Status: "normal", FeatureLevel: uint32(feature.Newest)}
	at := func(applied uint64) bool { r.Log.Applied = applied; return first.advanced(0, &r) }
	if at(5000) || at(5001) {
		return "one write is enough"
	}
	if r.Generation++; at(3) || !at(30) {
		return "the writes of the next generation do not count"
	}
	return ""
}
