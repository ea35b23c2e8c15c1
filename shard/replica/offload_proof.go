package replica

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// Offloads are tested for as long as they are on, with frames that take the same path as entries.
//
//   - A leader broadcasts an Accept of op 0, and asks each follower which of these it has got.
//   - A follower asks its leader for a read-index probe. The kernel answers that, and the leader
//     says with its next answer which reply it has got.
//
// Question and answer travel without offloads. A test fails only if an answer arrives and shows no
// progress, so a member that is dead or cut off never fails one. The engine sees none of these
// frames. Questions and answers are read-index replies with a nonce that no read has, which older
// versions ignore; those take the Accept for a duplicate.

// Marks in Header.Chosen. The bits below them are the number of the round.
const (
	proofMark       wire.Op = 1 << 63
	proofTest               = proofMark
	proofQuestion           = proofMark | 1<<62
	proofAnswer             = proofMark | 1<<61 // Header.Op is the last test that has arrived
	proofGSOBatches         = proofMark | 3<<61 // the same for broadcast GSO batches
	proofRound              = 1<<61 - 1
)

// proofBodyBytes is the size of the body of a broadcast test, the number of its round. An older
// follower would believe that number in Header.Chosen.
const proofBodyBytes = 8

const (
	// proofMisses in a row are a fault. A network that loses a fifth of all packets causes so many
	// once in 200,000 rounds. Entries avoid the offload from the first miss on.
	proofMisses = 12
	// trialMisses in a row end a follower's trial after a fault, because reads wait meanwhile.
	trialMisses = 3
	// unseenRounds in a row, in which a leader's programs saw no answer, are a fault.
	unseenRounds = 3
	// silentRounds without an answer end what is known about a member.
	silentRounds = 5
	// A replica without new entries skips one round for each restDivisor replicas of its loop.
	restDivisor = 8
)

// provable is an [Offload] on a real network, where it can fail. Package offload describes the
// methods.
type provable interface {
	Epoch() uint32
	Packets() (in, out uint64)
	PauseAcks(paused bool)
	Passed(offload Offloads, tested bool)
	Failed(offload Offloads, member wire.ReplicaID, unseen bool)
	LosesGSOBatches(offload Offloads, member wire.ReplicaID)
	PassedUp() (joined bool)
}

// proof is the state of the tests of a replica's offload.
type proof struct {
	kernel provable // nil if there is nothing to test
	epoch  uint32
	// The next round begins in the first iteration from due on. The replica wakes up for it at
	// latest.
	due, latest wire.Time
	round       wire.Op
	rest        proofRest
	// got is, by member, the last test of that member that has arrived here. gotGSOBatch is the
	// last broadcast GSO batch.
	got, gotGSOBatch [wire.MaxReplicas]wire.Op

	// testing are the offloads that checks are about.
	testing Offloads
	checks  [wire.MaxReplicas]check
	leader  leaderProof
	ack     ackProof
	replies gsoBatchReplies
	// void is the last test of the replies that has arrived in a form that the programs leave to
	// the process: joined with other packets, or in single pieces. It shows nothing.
	void wire.Op
}

// proofRest bounds the rounds of a node with many idle shards. Their frames share no datagrams, so
// they would cost more than all heartbeats.
type proofRest struct {
	// rounds may still be skipped, while the replica has handled so many entries.
	rounds  int
	entries uint64
}

// skips reports whether a replica of a loop with so many replicas skips the round that is due.
func (p *proofRest) skips(s *OffloadStats, replicas int) bool {
	entries := s.Offloaded + s.Claimed + s.Plain + s.Broadcasts + s.Unicasts
	if p.rounds > 0 && entries == p.entries {
		p.rounds--
		return true
	}
	*p = proofRest{replicas / restDivisor, entries}
	return false
}

// check is what the answers of one member have shown.
type check struct {
	// passed is the last test that has arrived there, and answered the round of its last answer.
	passed, answered wire.Op
	misses           int
}

// answer records the answer of a round, and reports whether it shows that another test has arrived.
func (c *check) answer(round, got wire.Op) (arrived bool) {
	c.answered = round
	if arrived = got > c.passed && got <= round && round-got <= silentRounds; arrived {
		c.passed = got
	}
	return arrived
}

// leaderProof is about broadcast and quorum.
type leaderProof struct {
	// fresh: no round has been made since the kernel began to count.
	fresh bool
	// in and out are the kernel's counts at the start of the round.
	in, out uint64
	// tested: the round has a broadcast. unseenTest: the programs did not see the last missed one.
	tested, unseenTest bool
	// unseen counts the rounds in which the programs saw no answer.
	unseen int
	// avoid: copies do not arrive. via is a member that has answered lately, or invalid.
	avoid      bool
	via        wire.Addr
	gsoBatches gsoBatchCopies
}

// ackProof is about a follower's replies.
type ackProof struct {
	// passedUp is the last test that the kernel has not answered.
	passedUp wire.Op
	// failed is set from a fault until a test passes. Meanwhile the offload is off, except for
	// trials. The next one begins at trialAt, pause after the last.
	failed, off bool
	trialAt     wire.Time
	pause       wire.Duration
}

// isProof reports whether a frame of a replica belongs to a test.
func isProof(f *wire.Frame) bool {
	if f.Kind == wire.KindAccept {
		return f.Op == 0
	}
	return f.Chosen >= proofMark && (f.Kind == wire.KindReadIndexReply || f.Kind == wire.KindReadIndexProbe)
}

// begin is called when the offload was armed, or has begun to count. The next iteration tests it.
func (p *proof) begin() {
	if p.kernel != nil {
		p.leader.fresh = true
		p.hurry(0)
	}
}

// hurry lets the next round begin at a time, if it would begin later.
func (p *proof) hurry(at wire.Time) {
	p.due, p.latest, p.rest = min(p.due, at), min(p.latest, at), proofRest{}
}

// prove begins a round.
func (r *Replica) prove(t Instant) {
	o, p := &r.offload, &r.offload.proof
	if p.kernel, _ = o.kernel.(provable); p.kernel == nil {
		p.due, p.latest = math.MaxInt64, math.MaxInt64
		return
	}
	if epoch := p.kernel.Epoch(); epoch != p.epoch {
		p.epoch, p.ack.trialAt = epoch, t.Now
		if o.armed || o.leads || o.reads.cache.Active() {
			r.armOffload(t)
		}
	}
	// All replicas of a node test at the same moments, and with a heartbeat if one comes soon. So
	// an idle node does not wake up for it.
	next := t.Now.Add(times.ProofEvery * 3 / 2)
	p.due = next - next%wire.Time(times.ProofEvery)
	p.latest = p.due.Add(times.ProofSlack)
	if p.ack.off && t.Now >= p.ack.trialAt {
		p.ack.off, p.checks = false, [wire.MaxReplicas]check{}
	}
	r.chooseTests()
	o.reads.test.begin(r, t)
	if p.round == 0 {
		p.round = wire.Op(t.Wall>>20) & proofRound // above those of an earlier process
	}
	switch {
	case p.rest.skips(&o.stats, r.router.outboxes.replicas):
	case o.leads:
		r.askFollowers()
	case o.armed:
		p.round++
		r.sendProof(o.term.Leader, wire.KindReadIndexReply, proofQuestion|p.round, p.replies.ask(r, p.round))
	}
}

// chooseTests forgets the results for offloads that the replica no longer uses.
func (r *Replica) chooseTests() {
	o, p := &r.offload, &r.offload.proof
	now := p.testing // between two roles, and while a fault keeps the offload off
	switch {
	case o.leads:
		now = o.offered & (OffloadBroadcast | OffloadQuorum)
	case o.armed:
		now = OffloadAck
	case p.testing != OffloadAck || r.engine.State().Role.Leads:
		now = NoOffloads
	}
	if now &= o.wanted; now != p.testing {
		p.test(now)
	}
}

// test forgets all results, and sets the offloads that are tested from now on.
func (p *proof) test(now Offloads) {
	for _, ended := range []Offloads{OffloadAck, OffloadBroadcast, OffloadQuorum} {
		p.kernel.Passed(ended, false)
	}
	p.kernel.PauseAcks(false)
	p.testing, p.checks, p.leader, p.ack = now, [wire.MaxReplicas]check{}, leaderProof{fresh: true}, ackProof{}
}

// askFollowers ends a leader's round, and begins the next.
func (r *Replica) askFollowers() {
	o, p := &r.offload, &r.offload.proof
	in, out := p.kernel.Packets()
	r.checkSeen(in)
	r.judgeCopies()
	// A leader that hears too few followers is silent, so that they elect another.
	if !p.leader.fresh && !r.engine.State().Role.Serving {
		return
	}
	p.round++
	p.leader.fresh, p.leader.in, p.leader.out = false, in, out
	p.leader.tested = false
	if via, ok := o.kernel.Broadcast(r.acceptSize(proofBodyBytes)); ok && o.offered.Has(OffloadBroadcast) {
		f := r.proofFrame(wire.KindAccept, 0, 0)
		f.Flags, f.Body = wire.FlagBroadcast, binary.LittleEndian.AppendUint64(nil, uint64(p.round))
		r.sendAlone(p.leader.through(via), &f)
		p.leader.tested = true
	}
	about := p.leader.gsoBatches.send(r)
	for m := range r.cfg.Peers {
		r.sendProof(wire.ReplicaID(m), wire.KindReadIndexReply, proofQuestion|p.round, about)
	}
}

// through returns the address to which a broadcast is sent. The system holds back a datagram for a
// dead host before the kernel can copy it, so a member that answers is better than any other.
func (l *leaderProof) through(other wire.Addr) wire.Addr {
	if l.via.IsValid() {
		return l.via
	}
	return other
}

// checkSeen checks that the programs have counted the answers of the last round. They count every
// frame that they see. in is their count.
func (r *Replica) checkSeen(in uint64) {
	p := &r.offload.proof
	answered := slices.IndexFunc(p.checks[:], func(c check) bool { return c.answered == p.round })
	switch {
	case !p.testing.Has(OffloadQuorum) || p.leader.fresh:
	case in != p.leader.in:
		p.leader.unseen = 0
		p.kernel.Passed(OffloadQuorum, true)
	case answered >= 0:
		if p.leader.unseen++; p.leader.unseen >= unseenRounds {
			p.kernel.Failed(OffloadQuorum, wire.ReplicaID(answered), true)
		}
	}
}

// judgeCopies decides whether entries are broadcast, and through which member.
func (r *Replica) judgeCopies() {
	p := &r.offload.proof
	worst, latest := 0, 0
	for m := range r.cfg.Peers {
		c := &p.checks[m]
		if c.answered+silentRounds <= p.round {
			c.misses = 0
		}
		if c.misses > p.checks[worst].misses {
			worst = m
		}
		if c.answered > p.checks[latest].answered {
			latest = m
		}
	}
	if p.checks[latest].answered != 0 {
		p.leader.via = r.cfg.Peers[latest]
	}
	p.leader.avoid = p.checks[worst].misses > 0
	switch member, gsoBatchMisses := p.leader.gsoBatches.worst(); {
	case !p.testing.Has(OffloadBroadcast):
	case p.checks[worst].misses >= proofMisses:
		p.kernel.Failed(OffloadBroadcast, wire.ReplicaID(worst), p.leader.unseenTest)
	case p.leader.avoid:
	case gsoBatchMisses >= proofMisses:
		p.kernel.LosesGSOBatches(OffloadBroadcast, member)
	default:
		p.kernel.Passed(OffloadBroadcast, p.leader.tested && p.checks[latest].passed == p.round)
	}
}

// stepProof handles a frame of a test. Every replica answers, also one without offloads.
func (r *Replica) stepProof(t Instant, f *wire.Frame) {
	p := &r.offload.proof
	round := f.Chosen & proofRound
	switch mark := f.Chosen &^ proofRound; {
	case isReadTest(f):
		r.offload.reads.test.step(r, t, f)
	case f.Kind == wire.KindAccept && mark == proofTest:
		p.void = round
		p.replies.ended(round)
	case f.Kind == wire.KindAccept:
		if len(f.Body) == proofBodyBytes {
			p.got[f.Sender] = wire.Op(binary.LittleEndian.Uint64(f.Body))
		} else if len(f.Body) > proofBodyBytes {
			p.gotGSOBatch[f.Sender] = wire.Op(binary.LittleEndian.Uint64(f.Body))
		}
	case f.Kind == wire.KindReadIndexProbe:
		if p.ack.passedUp = round; p.kernel != nil && p.kernel.PassedUp() {
			p.void = round
		}
	case mark == proofTest:
		p.got[f.Sender] = round
	case mark == proofQuestion:
		r.answerProof(f, round)
	case mark == proofAnswer && round == p.round && p.checks[f.Sender].answered != round && f.View == r.offload.term.View:
		r.stepAnswer(t, f)
	case mark == proofGSOBatches && round == p.round && r.offload.leads && f.View == r.offload.term.View:
		if p.leader.gsoBatches.answered(f, round) {
			p.hurry(t.Now.Add(times.ProofAgain))
		}
	}
}

// answerProof answers a question of a member in the same view. A leader sends a test, too. While it
// does not lead its view yet, as during the bootstrap, it stays silent: a follower would take an
// answer without a test for a fault of its offload.
func (r *Replica) answerProof(question *wire.Frame, round wire.Op) {
	if view, _ := r.engine.Standing(); view != question.View {
		return
	}
	if r.engine.State().Role.Leads {
		test := r.proofFrame(wire.KindReadIndexProbe, proofTest|round, 0)
		if question.Op == aboutGSOBatches {
			if gsoBatch, ok := gsoBatchTest(r, test.Chosen, round, r.cfg.Peers[question.Sender]); ok {
				test = gsoBatch
			}
		}
		r.sendAlone(r.cfg.Peers[question.Sender], &test)
	} else if question.View%wire.View(len(r.cfg.Peers)) == wire.View(r.cfg.Self) {
		return
	} else if question.Op == aboutGSOBatches {
		r.sendProof(question.Sender, wire.KindReadIndexReply, proofGSOBatches|round, r.offload.proof.gotGSOBatch[question.Sender])
	}
	r.sendProof(question.Sender, wire.KindReadIndexReply, proofAnswer|round, r.offload.proof.got[question.Sender])
}

// stepAnswer handles the answer to the question of this round.
func (r *Replica) stepAnswer(t Instant, f *wire.Frame) {
	o, p := &r.offload, &r.offload.proof
	c := &p.checks[f.Sender]
	first := c.answered == 0 || c.answered+1 != p.round // after silence
	arrived := c.answer(p.round, f.Op)
	switch {
	case o.leads && p.testing != OffloadAck:
		if arrived || !p.leader.tested {
			c.misses = 0
		} else {
			c.misses++
			_, out := p.kernel.Packets()
			p.leader.unseenTest = out == p.leader.out
		}
		r.judgeCopies()
	case !o.armed || p.testing != OffloadAck || f.Sender != o.term.Leader || f.Incarnation != o.term.Vector[f.Sender]:
		return
	case first && !arrived: // a test comes with each answer, and the next shows it
		p.hurry(t.Now.Add(times.ProofAgain))
	default:
		r.judgeReplies(t, c, arrived)
	}
	if c.misses > 0 && c.misses < proofMisses {
		p.hurry(t.Now.Add(times.ProofAgain))
	}
}

// judgeReplies decides whether the kernel acknowledges for a follower.
func (r *Replica) judgeReplies(t Instant, c *check, arrived bool) {
	p := &r.offload.proof
	if !arrived && p.void != 0 && p.void+1 >= p.round {
		c.misses = 0
		p.kernel.PauseAcks(p.ack.failed)
		return
	}
	if p.kernel.PauseAcks(!arrived); arrived {
		p.replies.ended(c.passed)
		c.misses, p.ack = 0, ackProof{}
		p.kernel.Passed(OffloadAck, true)
		return
	}
	if c.misses++; c.misses < proofMisses && !(p.ack.failed && c.misses >= trialMisses) {
		return
	}
	p.ack.failed, p.ack.off, p.ack.pause = true, true, min(max(2*p.ack.pause, times.TrialEvery), times.TrialMax)
	p.ack.trialAt = t.Now.Add(p.ack.pause)
	if passedUp := p.ack.passedUp+1 >= p.round; passedUp || p.replies.from == 0 {
		p.kernel.Failed(OffloadAck, r.offload.term.Leader, passedUp)
	} else {
		p.kernel.LosesGSOBatches(OffloadAck, r.offload.term.Leader)
	}
}

func (r *Replica) proofFrame(kind wire.Kind, chosen, op wire.Op) wire.Frame {
	view, incarnation := r.engine.Standing()
	return wire.Frame{Header: wire.Header{Kind: kind, Cluster: r.cfg.Cluster, Shard: r.cfg.Shard, View: view, Op: op, Chosen: chosen,
		Sender: r.cfg.Self, Incarnation: incarnation}}
}

func (r *Replica) sendProof(to wire.ReplicaID, kind wire.Kind, chosen, op wire.Op) {
	if at := r.cfg.Peers[to]; to != r.cfg.Self && at.IsValid() {
		f := r.proofFrame(kind, chosen, op)
		r.sendAlone(at, &f)
	}
}

// sendAlone sends a frame in a datagram of its own, because the kernel handles no others, and
// so that no frame of the protocol shares its fate.
func (r *Replica) sendAlone(to wire.Addr, f *wire.Frame) {
	r.router.own.send()
	r.queued(r.router.own.Put(to, f, r.cfg.Keys.For(f.Kind)))
	r.router.own.send()
}
