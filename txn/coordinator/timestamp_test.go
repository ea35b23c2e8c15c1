package coordinator

import (
	"testing"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// A leader refuses a stamped request if its clocks are behind. Readers would then never end.
func TestALockedTimestampIsNotStamped(t *testing.T) {
	c, _ := early(t)
	all := txn.Work{Ranges: []txn.Range{{}}}
	c.Timestamp(0, 1, Timestamp{Locks: []Part{{Work: all}}})
	c.Timestamp(0, 2, Timestamp{Locks: []Part{{Work: all}, {Shard: 1, Work: all}}})
	var s txn.Submit
	var p twopc.Prepare
	sent := c.Ready().Send
	if txn.SubmitBody.Decode(sent[0].Body, &s) != nil || twopc.PrepareBody.Decode(sent[1].Body, &p) != nil || s.Stamped || p.Stamped {
		t.Errorf("%+v, %+v", s, p)
	}
}
