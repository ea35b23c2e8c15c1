package route

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// farShard answers the requests of a sender after a round trip. Its leader takes another one for
// commands.
type farShard struct {
	*Sender
	sent      *[]Outgoing
	now       wire.Time
	roundTrip wire.Duration
	// lose is the number of the next copies that are lost.
	lose int
}

func newFarShard(ms int) *farShard {
	s, first, sent := newSender(uint64(ms))
	s.Stop(first)
	*sent = nil
	return &farShard{Sender: s, sent: sent, now: wire.Time(wire.Second), roundTrip: wire.Duration(ms) * wire.Millisecond}
}

// call sends a request and waits for its answer. It returns how often it was retransmitted, and how
// long it took.
func (g *farShard) call(r Request) (resent uint64, took wire.Duration) {
	type answer struct {
		from wire.ReplicaID
		at   wire.Time
	}
	var answers []answer
	before, began := g.Stats.Resent, g.now
	if r.Shard = g.Shard(0); r.Kind == wire.KindPropose {
		r.Kind = wire.KindSubmit
		g.Propose(g.now, &r, nil)
		*g.sent = (*g.sent)[:1] // followers do not refuse it
	} else {
		g.Send(g.now, &r)
	}
	for ; ; g.now = g.now.Add(wire.Millisecond) {
		for len(answers) > 0 && answers[0].at <= g.now {
			if from := answers[0].from; from != 0 {
				g.Refused(g.now, &r, from, refusal(txn.ReasonNotLeader, 0))
				answers = answers[1:]
				continue
			}
			r.Answered(g.now, 0)
			g.Stop(&r)
			*g.sent = nil
			return g.Stats.Resent - before, g.now.Sub(began)
		}
		g.Tick(g.now)
		for _, m := range *g.sent {
			a := answer{m.To.Replica, g.now.Add(g.roundTrip)}
			if a.from == 0 && r.Kind == wire.KindSubmit {
				a.at = a.at.Add(g.roundTrip)
			} else if a.from == 0 {
				a.at = a.at.Add(r.Wait)
			}
			if g.lose--; g.lose < 0 {
				answers = append(answers, a)
			}
		}
		*g.sent = nil
		slices.SortStableFunc(answers, func(a, b answer) int { return int(a.at - b.at) })
	}
}

// repeated returns how many of some calls were retransmitted.
func (g *farShard) repeated(calls int, r Request) (n int) {
	for range calls {
		if resent, _ := g.call(r); resent > 0 {
			n++
		}
	}
	return n
}

var farRequests = map[string]Request{
	"read":     {Kind: wire.KindRead},
	"command":  {Kind: wire.KindSubmit},
	"held":     {Kind: wire.KindSubmit, Held: true},
	"proposal": {Kind: wire.KindPropose},
	"watch":    {Kind: wire.KindWatch, Wait: txn.WatchWait},
}

func TestRequestsToAFarShardAreSentOnce(t *testing.T) {
	for name, r := range farRequests {
		for _, ms := range []int{2, 10, 30, 100} {
			t.Run(fmt.Sprint(name, ms), func(t *testing.T) {
				g := newFarShard(ms)
				g.repeated(1+ms/100, r) // nothing is known before the first answer
				if n := g.repeated(50, r); n > 0 {
					t.Errorf("%d of 50 are repeated", n)
				}
				_, usual := g.call(r)
				g.lose = 1
				// The second copy goes to a follower, and the third follows after a pause.
				if _, took := g.call(r); took > 3*usual+4*DefaultRetry+3*g.roundTrip {
					t.Errorf("after a loss it takes %d ms, and usually %d", took/wire.Millisecond, usual/wire.Millisecond)
				}
			})
		}
	}
}

func TestRetriesFollowAChangeOfTheRoundTrip(t *testing.T) {
	g, r := newFarShard(2), farRequests["command"]
	g.repeated(50, r)
	g.roundTrip = 30 * wire.Millisecond
	if n := g.repeated(50, r); n > 2 {
		t.Errorf("after the round trip has grown, %d of 50 are repeated", n)
	}
	g.roundTrip = 2 * wire.Millisecond
	g.repeated(50, r)
	if wait := g.firstWait(); wait > 2*DefaultRetry {
		t.Errorf("after it has shrunk, the sender waits for %d ms", wait/wire.Millisecond)
	}
}

// firstWait returns how long the sender waits for the answer to a new command.
func (g *farShard) firstWait() wire.Duration {
	r := &Request{Kind: wire.KindSubmit, Shard: g.Shard(0)}
	g.Send(g.now, r)
	defer func() { g.Stop(r); *g.sent = nil }()
	due, _ := g.NextDeadline()
	return due.Sub(g.now)
}

// The time of an outage is no round trip.
func TestOneAnswerAfterAnOutageRestoresTheTimer(t *testing.T) {
	g, r := newFarShard(1), farRequests["command"]
	g.repeated(10, r)
	g.lose = 8
	if _, took := g.call(r); took < 10*DefaultRetry || g.firstWait() > 7*DefaultRetry {
		t.Errorf("after an outage of %d ms the sender waits for %d ms", took/wire.Millisecond, g.firstWait()/wire.Millisecond)
	}
	if g.call(r); g.firstWait() > 3*DefaultRetry/2 {
		t.Errorf("after the next answer it waits for %d ms", g.firstWait()/wire.Millisecond)
	}
}

// While other answers show the usual latency, a request that was lost changes no timer.
func TestLossesUnderLoadLeaveTheTimerAlone(t *testing.T) {
	g, r := newFarShard(1), farRequests["command"]
	lost := &Request{Kind: wire.KindSubmit, Shard: g.Shard(0)}
	g.Send(g.now, lost)
	*g.sent = nil
	g.repeated(20, r)
	lost.Answered(g.now, 0)
	if g.Stop(lost); g.Stats.Overdue == 0 || g.firstWait() > 3*DefaultRetry/2 {
		t.Errorf("after %d timeouts the sender waits for %d ms", g.Stats.Overdue, g.firstWait()/wire.Millisecond)
	}
}
