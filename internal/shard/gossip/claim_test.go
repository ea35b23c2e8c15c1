package gossip

import (
	"testing"

	"github.com/anodekv/anode/internal/txn/directory"
	"github.com/anodekv/anode/paxos/wire"
)

// A process that stalls while it asks the holder of its name must not take it for silent.
func TestAStallIsNoSilence(t *testing.T) {
	began, entry := wire.Time(1), directory.Node{Name: "n0"}
	for _, c := range []struct {
		after  wire.Duration
		rounds int
		want   directory.Holder
	}{
		{60 * wire.Second, 2, directory.HolderUnknown},
		{HolderPatience / 2, 100, directory.HolderUnknown},
		{HolderPatience, int(HolderPatience / AskSoon), directory.HolderSilent},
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
	if !c.supported(&directory.Metadata{Bootstrap: 7, Layout: 1}) || c.supported(&directory.Metadata{Bootstrap: 7, Layout: 2}) {
		t.Error("only the first layout has a node of the founding")
	}
}
