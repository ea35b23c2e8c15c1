package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/cespare/xxhash/v2"
)

// proposal returns the first transaction of client 2. It writes the key k.
func (g *shard) proposal(session wire.Op) wire.Proposal {
	command := participant.Encode(wire.KindSubmit, g.submit(2, session, "k", "w"))
	p := wire.Proposal{ProposalID: wire.ProposalID{Client: 2, Seq: 1, Hash: xxhash.Sum64(command)}, Command: command}
	p.Cells, _ = tapir.Cells(txn.ID{Client: 2, Seq: 1}, &txn.Work{Writes: []txn.Write{{Key: []byte("k")}}})
	return p
}

// proposeToAll sends a transaction to all members, and returns whether it is decided on the fast
// path, and how often each kind of answer came.
func proposeToAll(t *testing.T, g *shard) (decided bool, answers map[wire.Kind]int) {
	t.Helper()
	g.early = true
	g.put(1, "k", "v") // raises the feature level, too
	var s txn.SessionReply
	answer := g.ask(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: 2, First: 1}))
	if err := txn.SessionReplyBody.Decode(answer.Body, &s); err != nil {
		t.Fatal(err)
	}
	g.run(50 * wire.Millisecond)
	proposal := g.proposal(s.Session)
	g.answers = nil
	for _, m := range g.members {
		m.inbox = append(m.inbox, g.datagram(clientAddr, g.client(wire.KindPropose, proposal.Append(nil)), g.keys.Client))
	}
	g.run(4 * iteration)
	var tally tapir.Tally
	answers = map[wire.Kind]int{}
	for _, d := range g.answers {
		transport.Each(d.Data, g.keys, func(f wire.Frame) {
			answers[f.Kind]++
			var e txn.EarlyReply
			switch {
			case f.Kind == wire.KindEarly && txn.EarlyReplyBody.Decode(f.Body, &e) == nil:
				tally.Yes(e.View, e.Incarnations)
			case f.Kind == wire.KindNoted:
				n, _ := wire.ParseNoted(f.Body)
				tally.Noted(f.Sender, n.View, n.Incarnation)
			}
		})
	}
	return tally.Decided(), answers
}

func TestProposals(t *testing.T) {
	decided, answers := proposeToAll(t, newShard(t, bothKeys))
	if !decided || answers[wire.KindEarly] != 1 || answers[wire.KindNoted] != 2 || answers[wire.KindTxnReply] != 1 {
		t.Errorf("decided %v, %v", decided, answers)
	}
}

// A follower that is behind sends the leader what its log lacks, again and again. The transaction
// has ended long ago, and nobody knows its result any more. The leader must not log it each time.
func TestForwardedProposalsThatHaveEnded(t *testing.T) {
	if n := logsForwarded(t); n != 0 {
		t.Errorf("%d entries", n)
	}
}

func logsForwarded(t *testing.T) wire.Op {
	g := newShard(t, bothKeys)
	g.put(1, "k", "v")
	leader := g.leader()
	before := leader.engine.State().Last
	ended := participant.Encode(wire.KindSubmit, g.submit(2, 1, "k", "w")) // its client has no session
	for range 3 {
		f := wire.Frame{Header: wire.Header{Kind: wire.KindForward, Sender: 1}, Body: ended}
		leader.engine.Step(g.instant(), g.members[1].addr, "", f)
		g.run(10 * wire.Millisecond)
	}
	return leader.engine.State().Last - before
}

// The offload believes what a client says about its transaction. The record does not.
func TestFalseProposalsOfTheOffloadAreDropped(t *testing.T) {
	if wrong := recordsFalse(t); wrong != "" {
		t.Error(wrong)
	}
}

func recordsFalse(t *testing.T) string {
	g := newShard(t, bothKeys)
	g.put(1, "k", "v")
	follower := g.members[(g.leader().replica.Engine().State().Promised+1)%members]
	const later = 1 << 40 // a session that is not known here yet
	for _, c := range []struct {
		what   string
		change func(*wire.Proposal)
		kept   int
	}{
		{"another key", func(p *wire.Proposal) { p.Cells[1]++ }, 0},
		{"another ID", func(p *wire.Proposal) { p.Seq++ }, 0},
		{"another command", func(p *wire.Proposal) { p.Command = p.Command[:len(p.Command)-1] }, 0},
		{"the true one", func(*wire.Proposal) {}, wire.ProposalCells},
	} {
		p := g.proposal(later)
		c.change(&p)
		follower.engine.Acked(g.instant(), wire.Frame{Header: wire.Header{Kind: wire.KindPropose}, Body: p.Append(nil)})
		freed := follower.engine.Ready(g.instant()).Freed
		if a, _ := follower.engine.ArmConfig(); len(a.Taken) != c.kept || len(a.Taken)+len(freed) != wire.ProposalCells {
			return fmt.Sprintf("%s: the cells %d are taken, and %d are free", c.what, a.Taken, freed)
		}
	}
	return ""
}
