package mover

import (
	"cmp"
	"fmt"
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/recovery"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// leastRoomDivisor is the divisor of the memory limit that a move may have at a full source.
	// Its target is usually on other nodes.
	leastRoomDivisor = 16
	// maxBehind is for how many batches the backlog may grow before writers have to wait.
	maxBehind = 4
)

// source gives away the slots that the plan wants elsewhere, one move at a time.
type source struct {
	*term
	holder  func(txn.ID) recovery.Holder
	attempt attempt
	hold    holdBack
	// restUntil is when the next batch may leave, or the next move begin.
	restUntil wire.Time
	// lastTarget is that of the last move. maxSlots, unless 0, bounds the next one.
	lastTarget wire.ShardID
	maxSlots   int
	waits      string
	counts     slots.Progress
}

// attempt is the copy that this leader makes. The zero value is none.
type attempt struct {
	op   wire.Op // of its Offer
	copy move.Copy
	// shift is that of the steady clock. After a step of the wall clocks, the times of day in
	// earlier batches no longer say when keys expire.
	shift txn.Timestamp
	// batches and bytes count what the target has on disk. request is the next batch, or nil.
	batches uint64
	bytes   int64
	request *route.Request
	// sentAt is the applied op when the request was made. reply is the last answer.
	sentAt wire.Op
	reply  move.LoadReply
	// backlog is what was left to send again after the last batch. behind counts how often it grew.
	backlog int64
	behind  int
	// blockedAt is since when the copy is complete and cannot be released, or 0.
	blockedAt wire.Time
}

// due reports whether tick has something to do before the next look at the metadata.
func (s *source) due(now wire.Time) bool {
	return s.hold.active() || s.attempt.op != 0 && s.attempt.request == nil && now >= s.restUntil
}

// stop ends the attempt. The move stays open.
func (s *source) stop() {
	if s.attempt.request != nil {
		s.Others.Stop(s.attempt.request)
	}
	s.attempt = attempt{}
	s.hold.end(s.term)
}

// tick takes the next step. No command about slots is in flight.
func (s *source) tick(d *metadata.Metadata) {
	a, out := &s.attempt, &s.State.Ownership().Out
	switch {
	case out.Number == 0:
		s.begin(d)
	case out.Released == 0 && (len(out.Slots.Minus(d.WantedSlots(out.Target))) > 0 || s.stuck()):
		s.cancel(out)
	case d.Slots.Removed(out.Target):
		s.targetRemoved(out, d.SlotsOf(out.Target))
	case a.reply.Verdict == move.Taken:
		s.finish(out, a.reply.Op, a.reply.Clock)
	case a.op == 0 && out.Batches > 0: // an earlier leader has completed the copy
		*a = attempt{op: out.Attempt, batches: out.Batches}
		s.send(out)
	case a.op != out.Attempt || a.reply.Verdict == move.Missing || out.Batches == 0 && a.shift != s.State.Store().Shift():
		s.counts.Restarted++
		s.offer(move.Step{Attempt: out.Attempt})
	case a.request != nil || s.at.Now < s.restUntil:
	case out.Released != 0:
		s.send(out)
	default:
		s.continueCopy(out)
	}
}

// begin offers slots to the next shard that is to get some and can take them. A change of members
// comes first, because a new leader would begin the copy again.
func (s *source) begin(d *metadata.Metadata) {
	self := s.State.Shard()
	ready := func(g wire.ShardID) bool {
		return d.Shard(g).Served && metadata.SameMembers(d.Shard(g).Members, d.Wanted(g))
	}
	waits := ""
	for i := range len(d.Plan.Slots) {
		g := wire.ShardID((int(cmp.Or(s.lastTarget, self)) + 1 + i) % len(d.Plan.Slots))
		switch set := s.State.Ownership().Slots.Intersect(d.WantedSlots(g)); {
		case g == self || len(set) == 0:
		case s.at.Now < s.restUntil:
			return
		case !ready(g) || !ready(self):
			waits = fmt.Sprintf("shards %d and %d do not both serve with their planned members yet", self, g)
		default:
			s.lastTarget, s.hold = g, holdBack{}
			s.offer(move.Step{Target: g, Slots: set.First(s.slotsPerMove())})
			return
		}
	}
	s.waits, s.restUntil = waits, 0
}

// slotsPerMove returns how many slots a move has. Its keys are in memory twice, perhaps on the same
// nodes.
func (s *source) slotsPerMove() int {
	o := s.State.Ownership()
	taken := s.State.Memory()
	bytes := moveBytes(s.cfg.MoveBytes, taken, s.at.Memory)
	n := min(bytes, taken+1) * int64(o.Slots.Count()+o.Foreign.Count()) / (taken + 1)
	return max(1, min(int(n), cmp.Or(s.maxSlots, math.MaxInt)))
}

// moveBytes returns the size of a move from a shard whose data takes some of a limit. Each move
// walks the whole shard, so by default their number does not grow with the data.
func moveBytes(configured, taken, limit int64) int64 {
	const share = 8
	bytes := cmp.Or(configured, max(defaultMoveBytes, taken/share))
	if limit > 0 {
		bytes = min(bytes, max((limit-taken)/2, limit/leastRoomDivisor))
	}
	return bytes
}

// offer begins an attempt.
func (s *source) offer(step move.Step) {
	s.stop()
	step.Action = move.Offer
	s.proposeStep(step, func() {
		if state := s.State; state.Ownership().Out.Attempt == state.Applied() {
			s.attempt = attempt{op: state.Applied(), shift: state.Store().Shift()}
		}
	})
}

// continueCopy sends the next batch before the Release, or logs that.
func (s *source) continueCopy(out *move.Outgoing) {
	a, h := &s.attempt, &s.hold
	small := a.copy.Backlog() <= s.cfg.BatchBytes
	ending := small && a.copy.Walked() && s.mayRelease(out)
	if ending {
		a.blockedAt = 0
	} else if small && a.copy.Walked() {
		a.blockedAt = cmp.Or(a.blockedAt, s.at.Now)
	}
	switch {
	case ending || a.behind >= maxBehind:
		h.begin(s.term, out.Slots)
	case small:
		h.end(s.term)
	}
	switch h.final = ending; {
	case !ending || !h.active():
		s.send(out)
	case !h.drained(s.term):
	case a.copy.Backlog() > 0 || !h.answered: // nobody would serve the slots if the target is down
		s.send(out)
	default:
		s.proposeStep(move.Step{Action: move.Release, Attempt: a.op, Batches: a.batches, Op: s.State.Applied(), Users: a.reply.Users}, func() {
			if out.Released != 0 {
				h.end(s.term)
				s.wake()
			}
		})
	}
}

// mayRelease reports whether holding back writers can lead to a Release.
func (s *source) mayRelease(out *move.Outgoing) bool {
	if s.attempt.reply.Users != s.State.Users().Digest() {
		s.waits = fmt.Sprintf("shard %d does not have the same user records yet", out.Target)
		return false
	}
	for _, id := range s.State.PreparedIn(out.Slots) {
		if s.at.Now.Sub(s.holder(id).Since) > times.LongestHold {
			s.waits = "a transaction in the slots waits for another shard"
			return false
		}
	}
	s.waits = ""
	return true
}

func (s *source) load(out *move.Outgoing) move.Load {
	state := s.State
	return move.Load{
		Source: state.Shard(), Target: out.Target, Move: out.Number, Attempt: out.Attempt, Number: s.attempt.batches, Slots: out.Slots,
		Released: out.Released, Time: cmp.Or(out.Time, state.Clock()), Watched: state.History().Watched(), Gate: participant.GateOf(state),
	}
}

// send sends the next batch. The first one only asks whether the target is ready. Only the last one
// waits for this shard's disks: after a power loss a new attempt replaces the others.
func (s *source) send(out *move.Outgoing) {
	a, m := &s.attempt, s.load(out)
	switch m.Last = out.Batches > 0 || out.Released != 0 && a.copy.Walked(); {
	case m.Last && !s.onDisk(out.Released):
		return
	case !m.Last && a.batches > 0:
		m.Keys = a.copy.Batch(s.State.Store(), out.Slots, s.cfg.BatchBytes)
	}
	if backlog := a.copy.Backlog(); backlog > 0 && backlog >= a.backlog {
		a.behind++
	} else if backlog == 0 {
		a.behind = 0
	}
	a.backlog, a.sentAt, a.reply.Verdict = a.copy.Backlog(), s.State.Applied(), 0
	a.request = s.Others.Ask(s.at.Now, out.Target, wire.KindLoad, move.LoadBody.Append(move.BufferFor(m.Keys), &m))
}

// receive takes the answer to a batch, and reports whether it could read it.
func (s *source) receive(from route.Target, body []byte) bool {
	var m move.LoadReply
	if move.LoadReplyBody.Decode(body, &m) != nil {
		return false
	}
	a := &s.attempt
	switch {
	case a.request == nil || from.Shard != a.request.Shard.ID || m.Attempt != a.op || m.Number != a.batches: // a late answer
	case m.Reason != 0:
		s.Others.Repeat(s.at.Now, a.request, from, m.Reason, m.View)
	case m.Verdict == move.Busy || m.Verdict == move.Full:
		a.request.Answered(s.at.Now, from.Replica)
		s.Others.Postpone(s.at.Now, a.request, times.BusyPause)
		a.reply, s.waits = m, fmt.Sprintf("shard %d %s", from.Shard, m.Detail)
	default:
		a.request.Answered(s.at.Now, from.Replica)
		s.Others.Stop(a.request)
		a.batches, a.bytes = a.batches+1, a.bytes+int64(len(a.request.Body))
		s.counts.Sent += uint64(len(a.request.Body))
		s.restUntil, s.hold.answered = s.at.Now.Add(s.rest(s.at.Now.Sub(a.request.Begun()))), true
		if a.request, a.reply = nil, m; !a.copy.Walked() {
			s.waits = ""
		}
	}
	return true
}

// rest returns the pause after a batch that has taken some time. While clients write and the
// leader is busy, the copy leaves them two thirds of the time.
func (s *source) rest(took wire.Duration) wire.Duration {
	a := &s.attempt
	switch {
	case s.hold.active() || s.State.Ownership().Out.Released != 0 || a.copy.Backlog() > s.cfg.BatchBytes/2:
		return 0
	case a.copy.Walked() && (s.waits != "" || s.at.Now < s.hold.next):
		return times.BusyPause
	case a.copy.Walked() || a.sentAt == s.State.Applied() || s.at.Idle:
		return 0
	}
	return 2 * min(took, times.BusyPause)
}

// stuck reports whether the Release or a batch has waited for too long. A target that answers may
// wait for a purge.
func (s *source) stuck() bool {
	a, patience := &s.attempt, times.MovePatience
	if a.blockedAt != 0 && s.at.Now.Sub(a.blockedAt) > patience {
		return true
	}
	if a.reply.Verdict != 0 {
		patience += s.cfg.Retention
	}
	return a.request != nil && s.at.Now.Sub(a.request.Begun()) > patience
}

func (s *source) cancel(out *move.Outgoing) {
	m := s.load(out)
	if s.attempt.blockedAt != 0 { // other sources get a turn at the target
		s.restUntil = s.at.Now.Add(times.MovePatience)
	}
	if s.attempt.reply.Verdict == move.Full {
		if s.maxSlots = (out.Slots.Count() + 1) / 2; out.Slots.Count() == 1 {
			s.restUntil = s.at.Now.Add(times.FullPause)
		}
	}
	s.stop()
	m.Cancelled = true
	s.Others.TellLeader(s.Others.Shard(out.Target), wire.KindLoad, move.LoadBody.Append(nil, &m))
	s.counts.Cancelled++
	s.proposeStep(move.Step{Action: move.Cancel, Attempt: out.Attempt}, s.wake)
}

// finish ends a move that the target has taken by its op and time.
func (s *source) finish(out *move.Outgoing, op wire.Op, time txn.Timestamp) {
	s.stop()
	s.proposeStep(move.Step{Action: move.Finish, Attempt: out.Attempt, Op: op, Time: time}, func() {
		if out.Number == 0 {
			s.counts.Finished++
			s.waits, s.maxSlots = "", min(2*s.maxSlots, slots.All().Count())
			s.wake()
		}
	})
}

// targetRemoved ends a released move whose target cannot be asked any more.
func (s *source) targetRemoved(out *move.Outgoing, target slots.Entry) {
	if target.Took(s.State.Shard(), out.Number) {
		s.finish(out, math.MaxUint64, txn.Timestamp(target.Changed))
		return
	}
	s.stop()
	s.proposeStep(move.Step{Action: move.TakeBack, Attempt: out.Attempt}, s.wake)
}

// waitsFor says what keeps the source from going on.
func (s *source) waitsFor(now wire.Time) string {
	if a := &s.attempt; a.request != nil && a.reply.Verdict == 0 && now.Sub(a.request.Begun()) > times.IdleLook {
		return fmt.Sprintf("shard %d does not answer", a.request.Shard.ID)
	}
	return s.waits
}
