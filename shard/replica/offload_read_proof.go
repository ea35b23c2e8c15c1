package replica

import (
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos/times"
)

// The test of the offload read. A leader makes the datagram that a client would send from the
// address of a follower, and gives it to that follower in a question. The follower sends it back
// as it is, and the leader's kernel answers it. The follower also reports the last such answer
// that it has got.
//
// As in the other tests, only a report without progress is a miss. A round has a test only if a
// client has asked for the offload since the last one, so other shards send nothing. Questions and
// reports are read-index replies with a body.

// readReport is the body of a report. A question has a whole frame.
var readReport = []byte{0}

// readTest is the state of the test, at the leader and at the follower.
type readTest struct {
	// member is the follower that is asked, until it fails to report or misses an answer. So the
	// misses in a row are those of all followers that report.
	member wire.ReplicaID
	// round is the number of the last test, and reported of the last one with a report. previous is
	// the test before round if the same member has reported on it, and otherwise 0.
	round, reported, previous wire.Op
	// unanswered is the last test that has come to the leader's process.
	unanswered wire.Op
	misses     int
	// failed means that clients do without the offload, because its answers do not arrive.
	failed bool
	// missed means that the last report was a miss.
	missed bool
	// relayed is what this replica knows as a follower, by the member that has asked.
	relayed [wire.MaxReplicas]relayedTest
}

// relayedTest is the last test that a follower has sent back.
type relayedTest struct {
	// round and ticket are those that its answer must have. No client has the keys of that ticket.
	round  wire.Op
	ticket wire.Ticket
	// got is the last test whose answer has come.
	got wire.Op
}

func isReadTest(f *wire.Frame) bool { return f.Kind == wire.KindReadIndexReply && len(f.Body) > 0 }

// begin sends the test of a round, if the offload is in use.
func (p *readTest) begin(r *Replica, t Instant) {
	cache := r.offload.reads.cache
	if p.misses > 0 && (!r.offload.offered.Has(OffloadRead) || !r.engine.State().Role.Leads) {
		p.forget(r)
	}
	if asked := cache.TakeAsked(); !asked && p.misses == 0 || !cache.AnswersAt(t.Now.Add(times.ProofAgain)) {
		return
	}
	p.previous = p.round
	if p.round == 0 || p.reported != p.round || p.missed {
		p.member, p.previous, p.missed = nextFollower(r, p.member), 0, false
	}
	p.round = max(p.round+1, wire.Op(t.Wall>>20)&proofRound) // above those of an earlier process
	for readcache.Sampled(uint64(p.round)) {
		p.round++
	}
	to := r.cfg.Peers[p.member]
	question := r.proofFrame(wire.KindReadIndexReply, proofGSOBatches|p.round, 0)
	question.Body = p.request(r, t, to)
	if question.Body != nil && to.IsValid() {
		r.sendAlone(to, &question)
	}
}

// forget forgets all results.
func (p *readTest) forget(r *Replica) {
	*p = readTest{relayed: p.relayed}
	r.offload.reads.cache.Suspend(false)
	r.offload.proof.kernel.Passed(OffloadRead, false)
}

// judge takes the report that the last answer at the follower was that of the test got. A test that
// the kernel passes to the process is a fault, too, but one that costs clients nothing.
func (p *readTest) judge(r *Replica, t Instant, got wire.Op) {
	proof := &r.offload.proof
	p.reported = p.round
	switch {
	case got == p.round || got == p.previous && got != 0:
		p.misses, p.failed = 0, false
		proof.kernel.Passed(OffloadRead, true)
	case p.previous == 0: // the next report shows what has become of this test
	case p.misses < proofMisses:
		p.misses, p.missed = p.misses+1, true
	default:
		p.failed, p.missed = p.unanswered < p.previous, true
		proof.kernel.Failed(OffloadRead, p.member, !p.failed)
	}
	if p.misses > 0 && p.misses < proofMisses {
		proof.hurry(t.Now.Add(times.ProofAgain))
	}
	r.offload.reads.cache.Suspend(p.failed)
}

func nextFollower(r *Replica, after wire.ReplicaID) wire.ReplicaID {
	n := wire.ReplicaID(len(r.cfg.Peers))
	next := (after + 1) % n
	if next == r.cfg.Self {
		return (next + 1) % n
	}
	return next
}

// request returns the datagram of a test, or nil. It has a head and no read.
func (p *readTest) request(r *Replica, t Instant, from wire.Addr) []byte {
	head := readcache.Head{Nonce: uint64(p.round), Tag: r.offload.reads.cache.AddTest(), Limit: wire.MaxBody, Asks: true}
	f := wire.Frame{
		Header: wire.Header{Kind: wire.KindCachedRead, Cluster: r.cfg.Cluster, Shard: r.cfg.Shard, Chosen: r.proofs.For(from, t.Wall), Sender: wire.ClientSender},
		Body:   head.Append(nil), Ticket: r.cfg.Secrets.TestTicket(),
	}
	sender, err := r.cipher.Sender(&f)
	if err != nil {
		return nil
	}
	if sender != nil {
		return sender.Append(nil, &f, wire.Key{})
	}
	raw := append(f.AppendHeader(nil), f.Body...)
	r.cfg.Keys.Client.Seal(raw)
	return raw
}

// step handles a question or a report.
func (p *readTest) step(r *Replica, t Instant, f *wire.Frame) {
	round, peer := f.Chosen&proofRound, r.cfg.Peers[f.Sender]
	if len(f.Body) == len(readReport) {
		if f.Sender == p.member && p.round != 0 && round == p.round && p.reported != round {
			p.judge(r, t, f.Op)
		}
		return
	}
	request, _, _, _ := wire.Parse(f.Body) // an invalid one gets no answer
	envelope, _ := seal.EnvelopeOf(&request)
	last := &p.relayed[f.Sender]
	last.round, last.ticket = round, envelope.Ticket
	_ = r.conn.Send([]transport.Datagram{{Addr: peer, Data: f.Body}}) // as in sendAlone
	report := r.proofFrame(wire.KindReadIndexReply, proofGSOBatches|round, last.got)
	report.Body = readReport
	r.sendAlone(peer, &report)
}

// answered takes an answer of another member's kernel. It returns false for any other sender.
func (p *readTest) answered(r *Replica, from wire.Addr, f *wire.Frame) bool {
	member := slices.Index(r.cfg.Peers, from)
	if member < 0 {
		return false
	}
	last := &p.relayed[member]
	if nonce, _, _ := readcache.ParseAnswer(f.Body); wire.Op(nonce) == last.round && f.Ticket == last.ticket {
		last.got = last.round
	}
	return true
}

// passedUp reports whether a CachedRead is a test, and then records that the kernel has not
// answered it.
func (p *readTest) passedUp(r *Replica, f *wire.Frame) bool {
	head, read, _ := readcache.ParseHead(f.Body)
	if len(read) > 0 || f.Ticket != r.cfg.Secrets.TestTicket() {
		return false
	}
	if wire.Op(head.Nonce) == p.round {
		p.unanswered = p.round
	}
	return true
}
