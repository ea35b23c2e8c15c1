package gossip

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// A process that stalls while it asks the holder of its name must not take it for silent.
func TestAStallIsNoSilence(t *testing.T) {
	began, entry := wire.Time(1), metadata.Node{Name: "n0"}
	for _, c := range []struct {
		after  wire.Duration
		rounds int
		want   metadata.Holder
	}{
		{60 * wire.Second, 2, metadata.HolderUnknown},
		{HolderPatience / 2, 100, metadata.HolderUnknown},
		{HolderPatience, int(HolderPatience / AskSoon), metadata.HolderSilent},
	} {
		h := holder{entry: entry, nonce: 1, silence: silence{began, c.rounds}}
		if got := h.state(entry, began.Add(c.after)); got != c.want {
			t.Errorf("after %v and %d questions the holder is %d, want %d", c.after, c.rounds, got, c.want)
		}
	}
}

// The answer of a node counts for its layout, although the bootstrap number was not settled then.
func TestAnEarlyAnswerSupportsALayout(t *testing.T) {
	c := Core{bootstrap: &bootstrap{others: []counterpart{{number: 7}, {number: 8}}}, peers: []Peer{{layout: 1}, {layout: 2}}}
	if !c.supported(&metadata.Metadata{Bootstrap: 7, Layout: 1}) || c.supported(&metadata.Metadata{Bootstrap: 7, Layout: 2}) {
		t.Error("only the first layout has a node of the founding")
	}
}
