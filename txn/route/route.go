package route

import (
	"cmp"
	"math/rand/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// Defaults of a [Config].
const (
	// DefaultRetry is 20 ms.
	DefaultRetry wire.Duration = times.Retry
	// DefaultRetryMax is 500 ms.
	DefaultRetryMax wire.Duration = times.RetryMax
)

const (
	// maxDoublings bounds the shift in the back-off. RetryMax takes effect long before.
	maxDoublings = 16
	// maxNotReady is how often a leader may answer that it is not ready before another replica is
	// asked.
	maxNotReady = 6
	// notReadyDivisor shortens the back-off after a leader has answered that it is not ready: a
	// newly elected leader serves after one round trip.
	notReadyDivisor = 4
	// queuedTries is where the back-off begins for a request that waits for its turn at the leader.
	queuedTries = 2
	// bytesPerMillisecond is the least speed at which requests are carried and logged. It gives
	// large requests more time before they are retransmitted.
	bytesPerMillisecond = 64 << 10
	// Each copy of a request above costlyBytes keeps both ends busy. So its pauses grow with its
	// size, and double up to costlyDoublings times.
	costlyBytes, costlyDoublings = 2 << 20, 3
)

// Config configures a [Sender]. Replicas, Rand and Out must be set.
type Config struct {
	// Replicas returns the present number of replicas of a shard. The sender calls it again when a
	// request is overdue or refused, and in [Sender.Relocate].
	Replicas func(wire.ShardID) int
	// Epoch returns the epoch of those replicas. Set it if the owner asks for the cluster metadata
	// when [Sender.AskMetadata] says so. Without it every view counts as one of the known members.
	Epoch func(wire.ShardID) wire.Epoch
	// Rand spreads the back-off.
	Rand *rand.Rand
	// Retry is how much longer than usual the sender waits for an answer before it sends a request
	// again. It doubles with each copy up to RetryMax. Zero means the default.
	Retry, RetryMax wire.Duration
	// Proof is a proof of the sender's address from any server; 0 is none.
	Proof wire.Op
	// Out receives the messages that must be sent. The owner empties it.
	Out *[]Outgoing
}

// Stats counts copies of requests.
type Stats struct {
	Sent, Resent uint64
	// Overdue counts answers that did not come in time.
	Overdue uint64
}

// Sender sends requests to the leaders of shards and retransmits them until they are answered. It
// is not safe for concurrent use.
type Sender struct {
	Stats Stats

	cfg    Config
	shards map[wire.ShardID]*Shard
	number uint64 // of the last request
	timers timers
	proof  wire.Op // the latest address proof from any replica
	asking asking

	congestion congestion
}

// New returns a sender without requests.
func New(cfg Config) *Sender {
	cfg.Retry = cmp.Or(cfg.Retry, DefaultRetry)
	cfg.RetryMax = cmp.Or(cfg.RetryMax, max(DefaultRetryMax, cfg.Retry))
	return &Sender{cfg: cfg, shards: map[wire.ShardID]*Shard{}, proof: cfg.Proof}
}

// Reset forgets all requests and what is known about the shards. The statistics remain.
func (s *Sender) Reset() {
	s.shards, s.timers, s.asking = map[wire.ShardID]*Shard{}, nil, asking{}
}

// Shard returns the shard with that ID. The sender keeps it, so that all requests to the shard
// share what is known about its leader.
func (s *Sender) Shard(id wire.ShardID) *Shard {
	g := s.shards[id]
	if g == nil {
		g = &Shard{ID: id, replicas: max(s.cfg.Replicas(id), 1)}
		s.reread(g)
		s.shards[id] = g
	}
	return g
}

// Send sends a new request and retransmits it until [Sender.Stop] is called.
func (s *Sender) Send(now wire.Time, r *Request) {
	s.add(now, r)
	s.transmit(now, r, r.Shard.leader)
}

// SendRevised is like Send, but later copies have the body that revise makes of the first one. Most
// requests have no later copy, and so are encoded once.
func (s *Sender) SendRevised(now wire.Time, r *Request, revise func(kind wire.Kind, first []byte) []byte) {
	s.Send(now, r)
	r.revise = revise
}

// SendWrapped is like SendRevised, but the first copy has another kind, and a body that contains
// the body of the request.
func (s *Sender) SendWrapped(now wire.Time, r *Request, kind wire.Kind, wrapped []byte, revise func(kind wire.Kind, first []byte) []byte) {
	s.SendRevised(now, r, revise)
	first := &(*s.cfg.Out)[len(*s.cfg.Out)-1]
	first.Kind, first.Body = kind, wrapped
}

// Propose is like Send, but the first copy goes to all replicas, as a [wire.KindPropose] with the
// given body. Replicas that do not lead do not refuse it.
func (s *Sender) Propose(now wire.Time, r *Request, proposal []byte) {
	s.add(now, r)
	g := r.Shard
	for to := range wire.ReplicaID(g.replicas) {
		*s.cfg.Out = append(*s.cfg.Out, Outgoing{To: Target{g.ID, to}, Kind: wire.KindPropose, Proof: s.proofFor(g, to), Body: proposal, View: g.complaint()})
	}
	r.sentTo, r.sentAt, r.toAll = g.leader, now, true
	r.outstanding += g.replicas
	s.schedule(r, now.Add(s.expected(r)+s.backoff(0)))
}

func (s *Sender) add(now wire.Time, r *Request) {
	s.number++
	r.progress = r.Shard.progressOf(r.Kind)
	p := r.progress
	p.sent++
	p.stall.add(now, s.cfg.RetryMax)
	r.number, r.rank, r.sentAfter = s.number, p.sent, p.sent
	if r.inShard = len(r.Shard.requests); r.inShard == 0 {
		r.Shard.stuckSince = now
	}
	r.Shard.requests = append(r.Shard.requests, r)
	r.timer, r.begun, r.stopwatch = noTimer, now, stopwatch{running: true, all: &s.congestion}
	r.missedSince, r.answered = 0, false
	s.Stats.Sent++
}

// Stop forgets a request, because it is answered or its answer is no longer needed.
func (s *Sender) Stop(r *Request) {
	s.timers.remove(r.timer)
	r.progress.stall.open--
	rest := r.Shard.requests
	last := len(rest) - 1
	rest[r.inShard] = rest[last]
	rest[r.inShard].inShard = r.inShard
	rest[last] = nil
	r.Shard.requests = rest[:last]
}

// transmit sends a copy to one replica and sets the time by which an answer is expected.
func (s *Sender) transmit(now wire.Time, r *Request, to wire.ReplicaID) {
	r.sentTo, r.sentAt, r.postponed, r.toAll = to, now, false, false
	r.sentAfter = r.progress.sent
	r.outstanding++
	*s.cfg.Out = append(*s.cfg.Out, Outgoing{To: Target{r.Shard.ID, to}, Kind: r.Kind, Proof: s.proofFor(r.Shard, to), Body: r.nextBody(), View: r.Shard.complaint()})
	tries, wait := r.tries, r.Wait
	if r.Shard.suspects(to) {
		tries = 0 // it seems to be dead: turn soon to the others, who will know the next leader
		wait = 0
	}
	s.schedule(r, now.Add(wait+s.expected(r)+s.backoff(tries)+r.carryTime()))
}

// carryTime returns the additional time that a large request gets.
func (r *Request) carryTime() wire.Duration {
	d := wire.Duration(len(r.Body)/bytesPerMillisecond) * wire.Millisecond
	if len(r.Body) > costlyBytes {
		d <<= min(r.tries, costlyDoublings)
	}
	return d
}

// proofFor returns the latest proof from a replica, or from any other one. Servers mostly accept
// each other's.
func (s *Sender) proofFor(g *Shard, to wire.ReplicaID) wire.Op {
	if proof := g.proofs[to]; proof != 0 {
		return proof
	}
	return s.proof
}

func (s *Sender) resend(now wire.Time, r *Request) {
	s.Stats.Resent++
	s.transmit(now, r, r.Shard.leader)
}

// Postpone sends the next copy after d. Use it when the shard has received the request and needs
// time to answer. The back-off starts anew.
func (s *Sender) Postpone(now wire.Time, r *Request, d wire.Duration) {
	r.tries = 0
	s.delay(now, r, d)
}

// BackOff delays the next copy, longer each time.
func (s *Sender) BackOff(now wire.Time, r *Request) {
	s.delay(now, r, s.backoff(r.tries))
	r.tries++
}

// AwaitDisks delays the next copy of a request whose answer waits for the leader's disks, longer
// each time.
func (s *Sender) AwaitDisks(now wire.Time, r *Request) {
	r.tries++
	r.awaitsDisks = true
	s.delay(now, r, max(s.backoff(r.tries), s.Congestion(), r.begun.Add(s.diskTime(r.Shard)).Sub(now))+r.carryTime())
}

func (s *Sender) delay(now wire.Time, r *Request, d wire.Duration) {
	if r.postponed = true; len(r.Body) > costlyBytes {
		d = max(d, r.carryTime()/2)
	}
	s.schedule(r, now.Add(d))
}

func (s *Sender) schedule(r *Request, due wire.Time) {
	r.due = due
	if r.timer == noTimer {
		s.timers.push(r)
	} else {
		s.timers.fix(r.timer)
	}
}

// backoff returns the wait after some fruitless copies. It doubles each time. A random part of up
// to a quarter in either direction keeps requests that failed together from returning together.
func (s *Sender) backoff(tries int) wire.Duration {
	d := min(s.cfg.Retry<<min(tries, maxDoublings), s.cfg.RetryMax)
	return d*3/4 + wire.Duration(s.cfg.Rand.Int64N(int64(d)/2+1))
}

// Tick sends all requests again that are due and seem to be lost, in order. It has no effect
// before [Sender.NextDeadline].
func (s *Sender) Tick(now wire.Time) {
	for len(s.timers) > 0 && s.timers[0].due <= now {
		r := s.timers[0]
		if until := s.repeatAt(now, r); until > now {
			s.schedule(r, until)
			continue
		}
		if !r.postponed && !r.waitsAgain {
			s.overdue(now, r)
		}
		r.waitsAgain = r.waitsAgain && r.postponed
		s.resend(now, r)
	}
	s.tickAsking(now)
}

// overdue records that the answer to a request has not come in time.
func (s *Sender) overdue(now wire.Time, r *Request) {
	g := r.Shard
	s.Stats.Overdue++
	r.Cause = Cause{Group: g.ID, Silent: true}
	r.missed(now)
	r.tries++
	r.timeOut(now)
	g.streamed.timedOut(now, r)
	s.unanswered(g, r.sentAt.Add(r.Wait))
	if s.reread(g) {
		return
	}
	trusted := !g.suspect
	g.timedOut(r)
	// The request may only wait for a lock. The leader says so if it gets a copy, too.
	if trusted && g.suspects(r.sentTo) && r.mayMeetLocks() {
		s.Copy(r)
	}
}

// NextDeadline returns when [Sender.Tick] must be called next, and false if nothing is due.
func (s *Sender) NextDeadline() (wire.Time, bool) {
	if len(s.timers) == 0 {
		return s.asking.at, s.asking.planned
	}
	if s.asking.planned {
		return min(s.asking.at, s.timers[0].due), true
	}
	return s.timers[0].due, true
}

// Refused handles a refusal: a replica has not processed the request. Refused sends it again, to
// the leader if the refusal names one, or later. It returns false if the shard will never accept
// the request. The caller decides then.
func (s *Sender) Refused(now wire.Time, r *Request, by wire.ReplicaID, why *txn.Refusal) bool {
	r.countRefusal(by)
	r.Shard.streamed.refused(now, r)
	cause := CauseOf(r.Shard.ID, why)
	if s.cfg.Epoch != nil && cause.Detail == txn.MembersChanged {
		cause.Detail = ""
	}
	r.setCause(cause)
	if why.Reason != txn.ReasonNotLeader { // a follower may not know yet
		r.Shard.lost = why.Reason == txn.ReasonDataLoss
		r.stopwatch.running = false
	}
	switch why.Reason {
	case txn.ReasonNotLeader, txn.ReasonDataLoss, txn.ReasonNotReady:
		r.missed(now)
		s.findLeader(now, r, by, why)
		return true
	}
	r.reached()
	switch why.Reason {
	case txn.ReasonWaited:
		r.Shard.heard(now, by)
		if r.Held {
			s.AwaitDisks(now, r)
		} else {
			r.waitsAgain = r.Cause.isLock()
			s.delay(now, r, s.backoff(0))
		}
	case txn.ReasonWrongShard, txn.ReasonTooLarge, txn.ReasonMalformed, txn.ReasonTooOld, txn.ReasonClock, txn.ReasonOutOfMemory, txn.ReasonDenied, txn.ReasonRestoring:
		r.Shard.heard(now, by)
		return false
	case txn.ReasonQueued, txn.ReasonLocked, txn.ReasonStranded:
		r.Shard.served(now, r, by)
		r.tries = max(r.tries, queuedTries)
		s.BackOff(now, r)
	default: // ReasonOverloaded, and reasons of newer servers
		r.Shard.heard(now, by)
		s.BackOff(now, r)
	}
	return true
}

// findLeader handles the refusal of a replica that does not serve.
func (s *Sender) findLeader(now wire.Time, r *Request, by wire.ReplicaID, why *txn.Refusal) {
	g := r.Shard
	s.reread(g)
	switch {
	case s.sawLater(now, g, why.View):
		s.refusedLater(now, r, why.Reason)
	case why.Reason == txn.ReasonNotReady:
		s.notReady(now, r, by, why.View)
	default: // after a loss of data another replica may have it
		s.notLeader(now, r, by, why.View)
	}
	g.refuses = true
	s.unanswered(g, now)
}

// Follows takes a view that a replica follows. A leader that was deposed may go on answering reads
// on the fast path, so its silence cannot show that.
func (s *Sender) Follows(now wire.Time, g *Shard, v wire.View) {
	if !s.sawLater(now, g, v) {
		s.newView(now, g, v)
	}
}

// newView records a view. If it is new, it sends all unanswered requests to its leader, except
// those that went there already.
func (s *Sender) newView(now wire.Time, g *Shard, v wire.View) bool {
	if v <= g.view {
		return false
	}
	g.view, g.leader, g.suspect, g.heardAt = v, g.leaderOf(v), false, now
	for _, r := range g.requests {
		r.tries, r.stopwatch.running, r.awaitsDisks = 0, false, false
		if r.sentTo != g.leader {
			s.resend(now, r)
		}
	}
	return true
}

// notLeader follows the hint in a refusal. If the hint names the replica that refused, or one that
// does not answer, notLeader asks the next replica after a pause.
func (s *Sender) notLeader(now wire.Time, r *Request, from wire.ReplicaID, v wire.View) {
	g := r.Shard
	if s.newView(now, g, v) {
		if r.sentTo == from { // the replica should lead this view, and does not yet
			s.delay(now, r, s.backoff(0))
		}
		return
	}
	g.redirected(now)
	if r.sentTo != from {
		return // another copy is on its way to another replica
	}
	if hinted := g.leaderOf(g.view); !g.suspect && hinted != from {
		if g.leader == from { // otherwise this refusal would undo the detour after an earlier one
			g.leader = hinted
		}
		if g.doubtful() {
			s.delay(now, r, s.backoff(0))
		} else {
			s.resend(now, r)
		}
		return
	}
	if from == g.leaderOf(g.view) && v < g.view && (!s.follows(g) || g.numbers(v)) {
		// The hint may be of a view that never began, from a replica that has since lost its disk.
		// It would hide all true hints. If the view does begin, the next refusal names it again.
		g.denied, g.view = g.view, v
	}
	switch {
	case g.leader != from:
	case g.suspect:
		g.tryNext()
	default:
		g.detour()
	}
	s.delay(now, r, s.backoff(0))
}

// notReady waits for the leader of a new view to begin to serve. It turns to another replica if
// this takes too long, or if a newer view is known. The leader may be cut off from its shard.
func (s *Sender) notReady(now wire.Time, r *Request, from wire.ReplicaID, v wire.View) {
	s.newView(now, r.Shard, v)
	if v < r.Shard.view || r.tries >= maxNotReady {
		r.Shard.avoid(from)
	} else {
		r.foundLeader(now, from)
	}
	s.delay(now, r, s.backoff(r.tries)/notReadyDivisor)
	r.tries++
}

// Proved records the address proof that comes with each answer. Call it before the answer is
// processed. A request carries the latest proof from the replica that it goes to or, if there is
// none, from any replica. A proof that comes alone, in a challenge, means that the replica has not
// processed earlier requests. Proved sends them again at once.
func (s *Sender) Proved(now wire.Time, from Target, kind wire.Kind, proof wire.Op) {
	if proof == 0 {
		return
	}
	s.proof = proof
	g := s.shards[from.Shard]
	if g == nil || int(from.Replica) >= g.replicas || g.proofs[from.Replica] == proof {
		return // everything that was sent without a proof has been sent again already
	}
	g.proofs[from.Replica] = proof
	if kind != wire.KindChallenge {
		return
	}
	g.heard(now, from.Replica)
	for _, r := range g.requests {
		if r.sentTo == from.Replica && !r.postponed {
			s.Stats.Resent++
			s.transmit(now, r, from.Replica)
		}
	}
}
