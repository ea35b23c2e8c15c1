package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A claim fails while the journal has no room. No event tells the core when it has room again.
func TestAFollowerWithAnUnclaimedEntryIsNotSteady(t *testing.T) {
	g := quietGroup(t, 3, DefaultLimits())
	c := g.hosts[1].core
	next := c.log.last() + 1
	c.SetClaim(func(op Op, _ []byte) bool { return op == next })
	for _, op := range []Op{next + 1, next} {
		accept := frame(wire.KindAccept, c.lastNormal, op, 0, batchBody.Append(nil, &Batch{}))
		accept.Sender, accept.Incarnation = 0, c.vector[0]
		c.Step(g.now, Message{Frame: accept})
	}
	if c.Ready().Steady || c.log.last() != next {
		t.Errorf("it is steady, or its log ends at op %d", c.log.last())
	}
	c.SetClaim(func(Op, []byte) bool { return true })
	if !c.Ready().Steady || c.log.last() != next+1 {
		t.Errorf("it is not steady, or its log ends at op %d", c.log.last())
	}
}
