package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

// calls counts the calls of Ready, and those among them for which the core was due before.
type calls struct{ ready, core int }

type counted struct {
	*engine.Engine
	calls *calls
}

func (c counted) Ready(t replica.Instant) replica.Ready {
	c.calls.ready++
	if c.Core().Due() {
		c.calls.core++
	}
	return c.Engine.Ready(t)
}

// callsFor lets the leader answer one request between two ticks, and counts its calls.
func (g *shard) callsFor(kind wire.Kind, body []byte) calls {
	leader := g.leader()
	deliver := func() {
		for _, m := range g.members {
			if in := m.inbox; len(in) > 0 {
				m.inbox = nil
				g.step(m, in...)
			}
		}
	}
	g.run(iteration)
	g.now = g.now.Add(-iteration / 2)
	for range members {
		deliver()
	}
	leader.calls, g.answers = calls{}, nil
	g.step(leader, g.datagram(clientAddr, g.client(kind, body), g.keys.Client))
	for range members {
		deliver()
	}
	if len(g.answers) != 1 {
		g.tb.Fatalf("a %v has %d answers", kind, len(g.answers))
	}
	return leader.calls
}

// wrongCalls is the proxy for the statements that a leader executes for a lone caller.
func wrongCalls(t *testing.T) string {
	g := newShard(t, bothKeys)
	g.put(1, "k", "v")
	var s txn.SessionReply
	opened := g.ask(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: 2, First: 1}))
	if err := txn.SessionReplyBody.Decode(opened.Body, &s); err != nil {
		t.Fatal(err)
	}
	put := g.callsFor(wire.KindSubmit, g.submit(2, s.Session, "k", "w"))
	read := txn.ReadRequestBody.Append(nil, &txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte("k")}, Linearizable: true, Asks: true})
	g.callsFor(wire.KindRead, read) // the leader also measures a read-index round
	get := g.callsFor(wire.KindRead, read)
	if put != (calls{ready: 2, core: 1}) || get != (calls{ready: 1}) {
		return fmt.Sprintf("a put takes %+v, and a get %+v", put, get)
	}
	return ""
}

func TestAnIterationDoesOnlyWhatIsDue(t *testing.T) {
	if wrong := wrongCalls(t); wrong != "" {
		t.Error(wrong)
	}
}
