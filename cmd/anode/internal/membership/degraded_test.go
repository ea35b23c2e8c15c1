package membership

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/status"
)

func TestARebalanceSaysThatADegradedNodeGetsNoLeaders(t *testing.T) {
	w := newWorld("abc", "abc", "abc").reports("a", func(r *client.NodeStatus) {
		r.Problems = []status.Problem{{Cause: "sick", Severity: "warning", Member: "b"}}
	})
	p, err := Propose(w.state(), Request{Action: Rebalance})
	if err != nil || !strings.Contains(strings.Join(p.Notes, "\n"), "b is sick, and gets no leaders") {
		t.Errorf("%+v, %v", p, err)
	}
}
