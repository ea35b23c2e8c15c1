package server

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/directory"
)

// A process that stalls while it asks the holder of its name must not take it for silent.
func TestAStallIsNoSilence(t *testing.T) {
	began, fact := time.Now(), directory.Node{Name: "n0"}
	for _, c := range []struct {
		after  time.Duration
		rounds int
		want   directory.Holder
	}{
		{time.Minute, 2, directory.HolderUnknown},
		{holderPatience / 2, 100, directory.HolderUnknown},
		{holderPatience, int(holderPatience / foundingEvery), directory.HolderSilent},
	} {
		h := holder{fact: fact, nonce: 1, silence: silence{began, c.rounds}}
		if got := h.state(fact, began.Add(c.after)); got != c.want {
			t.Errorf("after %v and %d questions the holder is %d, want %d", c.after, c.rounds, got, c.want)
		}
	}
}

// The answer of a node counts for its layout, although the founding number was not settled then.
func TestAnEarlyAnswerSupportsALayout(t *testing.T) {
	d := discovery{founding: &founding{others: []counterpart{{number: 7}, {number: 8}}}, peers: []peer{{layout: 1}, {layout: 2}}}
	if !d.supported(&directory.Directory{Founding: 7, Layout: 1}) || d.supported(&directory.Directory{Founding: 7, Layout: 2}) {
		t.Error("only the first layout has a node of the founding")
	}
}
