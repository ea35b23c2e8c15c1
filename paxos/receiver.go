package paxos

import (
	"bytes"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
)

// receiver is the receiving end of log transfers. It collects entries and parts of a snapshot
// beside the log, and decides what to ask for next. It never changes the log.
type receiver struct {
	// What an aborted transfer has received stays here, and the next one can continue it.
	transfer
	snapshot snapshotCopy
	// stage and unstage are for the next Ready.
	stage   []Staging
	unstage bool
	room    int64 // see Core.SetRoom
	// arrivedAt is when the last part of any copy has arrived, or 0.
	arrivedAt Time
	rejected  rejections
}

// transfer is one attempt to copy the log of a source.
type transfer struct {
	purpose Purpose // 0 if it is not in progress
	source  ReplicaID
	view    View
	// from is the chosen op of this replica, or the op of the staged snapshot. The entries after it
	// are copied. It does not change until the copy is installed.
	from   Op
	need   Op // the copy is complete when it reaches this op
	chosen Op // known to be chosen at the source
	bodies [][]byte
	bytes  int // of the frames with entries
	timer  fetchTimer
}

func (x *transfer) have() Op { return x.from + Op(len(x.bodies)) }

// snapshotCopy is the snapshot that is being received, or waits to be installed.
type snapshotCopy struct {
	op     Op // the snapshot's last op; 0 means none
	source ReplicaID
	node   string // of the source
	// incarnation is that of the source. After a restart, its snapshot of the same op can have
	// other bytes, because not all of them are replicated state.
	incarnation Incarnation
	// offset is the number of bytes received. cursor is the source's position at the end of the
	// last complete burst, and skip is the number of bytes received since.
	offset uint64
	cursor []byte
	skip   int
	// asked is the offset of the latest request.
	asked uint64
	// done: all parts were received. staged: the owner has confirmed that the snapshot is complete.
	done, staged bool
	// size and began are for [CopyProgress].
	size  int64
	began Time
}

// arrival is what a receiver has done with entries, or with a part of a snapshot.
type arrival uint8

const (
	outOfOrder arrival = iota // it has ignored them
	outdated                  // it has given up the snapshot that it had
	taken                     // more is on its way
	takenLast                 // nothing more comes without a request
)

// active reports whether a transfer is in progress.
func (r *receiver) active() bool { return r.purpose != 0 }

// runs reports whether a transfer with this purpose is in progress.
func (r *receiver) runs(purpose Purpose) bool { return r.purpose == purpose }

// expects reports whether a message belongs to the transfer in progress.
func (r *receiver) expects(m *Message, purpose Purpose) bool {
	return r.active() && m.View == r.view && m.Sender == r.source && purpose == r.purpose
}

// complete reports whether the copy has all that it needs.
func (r *receiver) complete() bool { return r.have() >= r.need }

// reaches reports whether the copy has the entries up to op.
func (r *receiver) reaches(op Op) bool { return r.have() >= op }

// copiedBytes returns the size of the entries that this attempt has copied.
func (r *receiver) copiedBytes() int { return r.bytes }

// snapshotBytes returns how much of a snapshot has arrived.
func (r *receiver) snapshotBytes() int64 { return int64(r.snapshot.offset) }

// begin begins to copy the entries after the chosen op, up to need. The entries up to the chosen op
// are the same on all replicas.
//
// It continues what an aborted transfer has left, unless a follower's leader has just offered a new
// snapshot. A complete snapshot can always be used. A part can be used only with the same source,
// because snapshots of two sources differ in their bytes.
func (r *receiver) begin(purpose Purpose, source ReplicaID, view View, chosen, need Op, t *Timing) {
	left := r.transfer
	r.transfer = transfer{purpose: purpose, source: source, view: view, from: chosen, chosen: chosen, need: need}
	r.timer.delay = t.Retransmit
	switch s := &r.snapshot; {
	case s.op <= chosen, !s.done && s.source != source:
		r.dropSnapshot()
	case s.staged:
		r.copyAboveSnapshot()
	}
	if left.from == r.from && purpose != Extend {
		r.bodies, r.chosen = left.bodies, left.have()
	}
}

// abort ends the transfer. The chosen entries that it has copied are valid in every view, and the
// next transfer continues after them. Otherwise a long transfer would begin again with every view
// change.
func (r *receiver) abort() {
	r.transfer = transfer{from: r.from, chosen: r.chosen, bodies: r.bodies[:min(r.chosen, r.have())-r.from]}
}

// finish ends the transfer and returns it. If a staged snapshot reaches beyond an op, it also
// returns the op of that snapshot, which is to be restored. Any other snapshot is dropped.
func (r *receiver) finish(beyond Op) (x transfer, snapshot Op) {
	x, r.transfer = r.transfer, transfer{}
	if r.snapshot.staged && r.snapshot.op > beyond {
		snapshot, r.snapshot = r.snapshot.op, snapshotCopy{}
	}
	r.dropSnapshot()
	return x, snapshot
}

// reset gives up all that was received.
func (r *receiver) reset() {
	r.transfer = transfer{}
	r.dropSnapshot()
}

func (r *receiver) setRoom(room int64) { r.room = room }

// request returns the next Fetch message and its receiver. There is none while the owner is still
// verifying the snapshot, or has just rejected one. node is the source of a copy of chosen entries.
func (r *receiver) request(now Time, chosen Op, node string, t *Timing) (e Envelope, ok bool) {
	s := &r.snapshot
	if r.timer.restart(now, t); s.done && !s.staged || r.rejected.pauses(now) {
		return e, false
	}
	r.timer.asked(now)
	f := Fetch{Purpose: r.purpose, Room: r.room}
	if r.purpose == Learn {
		f.Node = node
	}
	if s.op != 0 && !s.staged {
		f.At, f.Offset, f.Cursor, f.Skip = s.op, s.offset, s.cursor, s.skip
		s.asked = s.offset
	}
	return Envelope{To: r.source, Frame: frame(wire.KindFetch, r.view, r.have(), chosen, fetchBody.Append(nil, &f))}, true
}

// timedOut reports whether the request is to be retransmitted, and then waits longer for the next
// one.
func (r *receiver) timedOut(now Time, t *Timing) bool {
	if !r.active() || now < r.timer.askAt {
		return false
	}
	r.timer.backOff(t)
	return true
}

// progressed records that a part of the copy has arrived.
func (r *receiver) progressed(now Time, m *Message, t *Timing) {
	r.timer.answered(now, t)
	r.chosen = max(r.chosen, m.Chosen)
	r.arrivedAt = now
}

// extendBytes is how much a follower in status Normal copies before it appends that to its log. So
// what it has missed need not fit into its memory, nor into one iteration.
const extendBytes = 4 << 20

// endOvertaken ends a follower's copy of entries that its log has got meanwhile. The leader may
// have dropped them, and would answer with a snapshot.
func (r *receiver) endOvertaken(last Op) {
	if r.runs(Extend) && !r.hasSnapshot() && last > r.have() {
		r.reset()
	}
}

// addEntries takes the entries that continue the copy.
func (r *receiver) addEntries(now Time, m *Message, e *Entries, t *Timing) arrival {
	switch {
	case m.Op+Op(len(e.Bodies)) <= r.have():
		r.timer.answeredTwice(t)
		return outOfOrder
	case m.Op > r.have():
		return outOfOrder
	}
	// A long burst can arrive after the answer to a retransmitted request, which has its first
	// entries.
	r.bodies = append(r.bodies, e.Bodies[r.have()-m.Op:]...)
	r.progressed(now, m, t)
	if r.bytes += len(m.Body); r.purpose == Extend && r.bytes >= extendBytes {
		r.need = r.have()
	}
	if r.complete() || e.Left == 0 {
		return takenLast
	}
	return taken
}

// addChunk stages a copy of the part that begins or continues a snapshot. b points into m.
func (r *receiver) addChunk(now Time, m *Message, b *SnapshotChunk, log *oplog, memory *chunkBuffer, t *Timing) arrival {
	s := &r.snapshot
	switch {
	case r.rejected.pauses(now): // a leader offers snapshots without a request
		return outOfOrder
	case r.purpose == Extend && s.op != 0 && m.Op > s.op && log.last() >= s.op:
		// The missing entries were only late. The leader keeps no log for a snapshot that the
		// follower has passed, so under load one snapshot would replace another for ever.
		r.abort()
		r.dropSnapshot()
		return outdated
	case b.Offset == 0 && m.Op > s.op && m.Op > r.have():
		// It replaces what was staged before, and the entries copied after that.
		r.dropSnapshot()
		*s = snapshotCopy{op: m.Op, source: m.Sender, node: m.From, incarnation: m.Incarnation, size: int64(b.Size), began: now}
		r.from, r.bodies, r.chosen = log.chosen, nil, log.chosen
	case m.Op < s.op && !s.done && (m.Incarnation > s.incarnation || now.Sub(r.arrivedAt) > t.Election):
		// The source has begun again with less, and would retransmit this one for ever. If its node
		// has deleted the replica and become a learner, incarnations count from the start. Then
		// only the lack of progress tells this part from a late one.
		r.dropSnapshot()
		return outdated
	case m.Op != s.op || s.done:
		return outOfOrder
	case m.Incarnation != s.incarnation:
		r.dropSnapshot() // the next request is for the beginning
		return outdated
	case b.continues(s.offset):
		// A long burst has arrived after the answer to a retransmitted request. It counts as the
		// answer to the latest one.
		b.Data, b.From = b.Data[s.offset-b.Offset:], s.asked
	case b.Offset < s.offset:
		r.timer.answeredTwice(t)
		return outOfOrder
	case b.Offset > s.offset:
		return outOfOrder
	}
	data := append(memory.get(now, len(b.Data)), b.Data...)
	r.stage = append(r.stage, Staging{Op: s.op, First: s.offset == 0, Data: data, Last: b.Last, From: s.node})
	s.offset += uint64(len(data))
	s.skip += len(data)
	s.done = b.Last
	if b.Left == 0 {
		s.cursor, s.skip = bytes.Clone(b.Next), 0
	}
	r.progressed(now, m, t)
	// Only the end of the latest burst that was requested causes another request. Otherwise every
	// request that was retransmitted because the network was slow would cause the rest of the
	// snapshot to be sent once more.
	if b.Left == 0 && !b.Last && b.From == s.asked {
		return takenLast
	}
	return taken
}

// beginsAgain reports whether a part shows that the source has given up an incomplete snapshot.
func (r *receiver) beginsAgain(m *Message, b *SnapshotChunk) bool {
	return r.hasSnapshot() && !r.snapshot.done && b.Offset == 0 && m.Op > r.snapshot.op
}

// continues reports whether the part begins before an offset, and ends after it.
func (b *SnapshotChunk) continues(offset uint64) bool {
	return b.Offset < offset && offset-b.Offset < uint64(len(b.Data))
}

// staged takes the owner's verdict on the snapshot at op, and reports whether a transfer goes on
// with the entries after it.
func (r *receiver) staged(now Time, op Op, ok bool, t *Timing) bool {
	switch s := &r.snapshot; {
	case s.op != op:
	case !ok:
		r.rejected.add(now, s.node, t)
		r.dropSnapshot()
	case s.done:
		r.rejected = rejections{}
		if s.staged = true; r.active() {
			r.copyAboveSnapshot()
			return true
		}
	}
	return false
}

// copyAboveSnapshot continues a transfer with the entries after the complete snapshot.
func (r *receiver) copyAboveSnapshot() {
	r.from, r.bodies = r.snapshot.op, nil
	r.chosen = max(r.chosen, r.from)
	if r.purpose == Extend {
		r.need = r.chosen
	}
}

// hasSnapshot reports whether the owner holds parts of a snapshot.
func (r *receiver) hasSnapshot() bool { return r.snapshot.op != 0 }

func (r *receiver) dropSnapshot() {
	if r.hasSnapshot() {
		r.snapshot, r.stage, r.unstage = snapshotCopy{}, nil, true
	}
}

// collect moves the parts of snapshots to a Ready.
func (r *receiver) collect(out *Ready) {
	if r.unstage || r.stage != nil {
		out.Unstage, out.Stage = out.Unstage || r.unstage, r.stage
		r.unstage, r.stage = false, nil
	}
}

// fetchTimer decides when to retransmit a Fetch.
type fetchTimer struct {
	askAt Time
	// delay is how long to wait for more of an answer. It grows if no answer arrives, and if one
	// arrives twice, which shows that the first was only slow.
	delay Duration
	// trip is the time from a request to the first part of its answer, and is added to delay until
	// then. The answer to a retransmitted request is ambiguous (Karn's rule). It counts only if a
	// duplicate follows, which shows that no copy was lost.
	trip      rtt.Estimate
	ambiguous Duration // the sample that waits for a duplicate, or 0
	// copies counts the requests since the last answer, and first is when the first was sent.
	copies int
	first  Time
}

// maxFetchDelay is eight times the first delay, so that lost data is requested again within an
// election timeout.
func (t *Timing) maxFetchDelay() Duration { return min(8*t.Retransmit, t.RetransmitMax) }

func (f *fetchTimer) restart(now Time, t *Timing) {
	f.askAt = now.Add(min(f.trip.Timeout(f.delay), t.maxFetchDelay()))
}

func (f *fetchTimer) backOff(t *Timing) { f.delay = min(2*f.delay, t.maxFetchDelay()) }

func (f *fetchTimer) asked(now Time) {
	if f.copies++; f.copies == 1 {
		f.first = now
	}
}

func (f *fetchTimer) answered(now Time, t *Timing) {
	switch {
	case f.copies == 1:
		f.ambiguous = 0
		f.trip.Add(now.Sub(f.first))
	case f.copies > 1:
		f.ambiguous = now.Sub(f.first)
	}
	f.copies, f.delay, f.askAt = 0, t.Retransmit, now.Add(t.Retransmit)
}

func (f *fetchTimer) answeredTwice(t *Timing) {
	if f.ambiguous > 0 {
		f.trip.Add(f.ambiguous)
		f.ambiguous = 0
	}
	f.backOff(t)
}
