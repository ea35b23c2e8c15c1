package route

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// awaitDisks sends a request whose last answer comes after a time, and returns how often it was
// retransmitted. The leader answers a Prepare provisionally, and says why a retransmitted Commit
// waits.
func (g *farShard) awaitDisks(kind wire.Kind, ms wire.Duration) uint64 {
	r, before := Request{Kind: kind, Shard: g.Shard(0), Held: kind == wire.KindCommit}, g.Stats.Resent
	g.Send(g.now, &r)
	for end := g.now.Add(ms * wire.Millisecond); g.now < end; g.now = g.now.Add(wire.Millisecond) {
		switch {
		case len(*g.sent) == 0:
		case !r.Held:
			r.Answered(g.now, 0)
			g.AwaitDisks(g.now, &r)
		case g.Stats.Resent > before:
			g.Refused(g.now, &r, 0, refusal(txn.ReasonWaited, 0))
		}
		*g.sent = nil
		g.Tick(g.now)
	}
	r.Answered(g.now, 0)
	g.Stop(&r)
	return g.Stats.Resent - before
}

// repeatedForDisks complains if requests are still retransmitted when the disks have been slow for
// a while, or too late when they are fast again.
func repeatedForDisks() string {
	for _, kind := range []wire.Kind{wire.KindPrepare, wire.KindCommit} {
		g := newFarShard(0)
		for i := range 20 {
			if n := g.awaitDisks(kind, 150); n > 0 && i >= 10 {
				return fmt.Sprintf("%v %d was repeated %d times", kind, i, n)
			}
		}
		for range 30 {
			g.awaitDisks(kind, 5)
		}
		if g.awaitDisks(kind, 60) == 0 {
			return fmt.Sprintf("a lost %v is not repeated in time", kind)
		}
	}
	return ""
}

func TestRequestsWaitAsLongAsTheDisksTake(t *testing.T) {
	if wrong := repeatedForDisks(); wrong != "" {
		t.Error(wrong)
	}
}

func TestASlowLeaderIsStillTold(t *testing.T) {
	g := newFarShard(0)
	g.Shard(0).avoid(0)
	g.TellLeader(g.Shard(0), wire.KindResolve, nil)
	if sent := *g.sent; len(sent) != 1 || sent[0].To.Replica != 0 {
		t.Errorf("sent %+v", sent)
	}
}
