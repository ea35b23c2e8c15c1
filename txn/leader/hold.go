package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

// Shards promise each other only what is on disk. A power loss can take the end of this shard's log
// while other shards keep running. If they had acted on a vote or an outcome from that end, a
// transaction would be split. So the leader holds back every answer about a transaction over
// several shards until the disk op has reached the op that was applied when the answer was made.
//
// The caller of the transaction does not wait for that. A coordinator that asks for it gets the
// vote at once, marked as provisional, and tells nobody but its caller.

const (
	// maxHeld and maxHeldBytes bound the answers that wait for the disks. Further ones are dropped,
	// and their requests are retransmitted.
	maxHeld      = 1 << 16
	maxHeldBytes = 16 << 20
)

// heldAnswers are the answers that wait for the disks, in one term.
type heldAnswers struct {
	list   []heldAnswer // in the order of their ops
	bodies []byte       // those of the list, one after the other
	// urgent is the last op for which a request waits, and not only an answer.
	urgent wire.Op
}

type heldAnswer struct {
	op    wire.Op
	since wire.Time
	to    wire.Caller
	kind  wire.Kind
	size  int
}

// SetDiskOp sets the highest op that f+1 disks hold. It must be called before entries are applied.
func (l *Leader) SetDiskOp(op wire.Op) {
	l.shard.SetDiskOp(op)
	l.carryOut(l.recovery.FollowDisks(l.now))
}

// AwaitedOps returns the op that the disks must reach for all answers to leave, and the one for
// which requests wait. Zero means none.
func (l *Leader) AwaitedOps() (all, urgent wire.Op) {
	if n := len(l.held.list); n > 0 {
		all, urgent = l.held.list[n-1].op, l.held.urgent
	}
	others := max(l.mover.Awaited(), l.shard.NotDurable.LastOp(), l.recovery.AwaitedOp())
	return max(all, others), max(urgent, others)
}

// onDisk reports whether no power loss can take a part of the applied state.
func (l *Leader) onDisk() bool { return l.shard.Disk.Covers(l.state.Applied()) }

// revivable reports whether a status is a failure that a cold start could still turn into a
// commit. That takes a copy of the request on some disk, without the entries that made it fail:
//
//   - Followers have recorded it as a proposal. The coordinator of a Prepare takes care of that
//     itself, and waits for the final vote.
//   - It is in the log of an earlier view, and this view is not on f+1 disks yet.
func (l *Leader) revivable(r *request, status txn.Status) bool {
	if status != txn.StatusNo && status != txn.StatusRefused || r.work() == nil || l.onDisk() {
		return false
	}
	s, ok := r.command.(*participant.Submit)
	proposed, viewOnDisk := ok && s.Message.FullQuorum, l.shard.Disk.Op != 0
	return proposed || !viewOnDisk
}

// hurry asks for the disks to reach an op without a pause.
func (h *heldAnswers) hurry(op wire.Op) { h.urgent = max(h.urgent, op) }

// replyFromDisk sends an answer about the applied state when that state is on disk.
func (l *Leader) replyFromDisk(to wire.Caller, kind wire.Kind, write func([]byte) []byte) {
	h := &l.held
	switch {
	case l.onDisk():
		l.reply(to, kind, l.replies.append(write))
	case len(h.list) < maxHeld && len(h.bodies) < maxHeldBytes:
		before := len(h.bodies)
		h.bodies = write(h.bodies)
		h.list = append(h.list, heldAnswer{l.state.Applied(), l.now, to, kind, len(h.bodies) - before})
	}
}

// sendHeld sends the answers whose ops the disks have reached.
func (l *Leader) sendHeld() {
	h := &l.held
	n, rest := 0, h.bodies
	for ; n < len(h.list) && l.shard.Disk.Covers(h.list[n].op); n++ {
		a := &h.list[n]
		l.reply(a.to, a.kind, l.replies.append(func(to []byte) []byte { return append(to, rest[:a.size]...) }))
		rest = rest[a.size:]
	}
	if n > 0 {
		h.list = h.list[:copy(h.list, h.list[n:])]
		h.bodies = h.bodies[:copy(h.bodies, rest)]
	}
}

// explainDelay tells the sender of a retransmitted request that its answer waits for slow disks.
// Otherwise the sender would take this leader for dead.
func (l *Leader) explainDelay(to sender, r *request) {
	if l.held.areLate(l.now) {
		l.refuse(to, r, &waitsForDisks)
	}
}

var waitsForDisks = txn.Refusal{Reason: txn.ReasonWaited, Detail: "the answer waits for the disks of the shard"}

func (h *heldAnswers) areLate(now wire.Time) bool {
	return len(h.list) > 0 && now.Sub(h.list[0].since) >= times.SlowDisks
}
