package paxos

import (
	"bytes"

	"github.com/anodekv/anode/paxos/wire"
)

// Snapshot transfer. A replica that needs entries which its source no longer holds receives a
// snapshot of the applied state instead. Snapshots are taken on demand, at the last applied op. The
// source's owner keeps one for as long as somebody reads it. The receiver's owner stages the parts
// beside its own state. Then the entries after the snapshot are copied, and snapshot, log and
// lastNormal are installed in one step.
//
// A snapshot contains only chosen ops, so it is valid in every view. In a replica whose status is
// Normal it may only extend the log. If the log has grown past the snapshot in the meantime, the
// snapshot is dropped.

// snapshotCopy is the snapshot that is being received, or waits to be installed. It outlives the
// transfer for which it was begun; a later transfer can continue it.
type snapshotCopy struct {
	op     Op // the snapshot's last op; 0 means none
	source ReplicaID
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
}

// SnapshotRequest asks the owner of a core for a part of a snapshot, which it passes to
// [Core.SendSnapshot]. Any snapshot will do whose op is not below [State.Base]. The one at op At is
// preferred, and otherwise a new one.
type SnapshotRequest struct {
	To      ReplicaID
	Purpose Purpose
	View    View
	// At is the op of the snapshot that the receiver already has in part, or 0. Cursor is its
	// position in that snapshot, and Offset the number of bytes before that position. Any other
	// snapshot is sent from the beginning.
	At     Op
	Offset uint64
	Cursor []byte
	// Skip is the number of bytes after the cursor that have arrived. Bytes is the number of bytes
	// wanted after them.
	Skip, Bytes int

	long bool // the answer is a single frame, see catchup.go
}

// SnapshotPiece answers a [SnapshotRequest]. Data holds up to Skip + Bytes bytes from the cursor
// on, or the first Bytes bytes of another snapshot.
type SnapshotPiece struct {
	Op   Op
	Data []byte
	Next []byte // the cursor after Data
	Last bool
}

// Staging is a part of a snapshot that the owner keeps beside its state until Restore.
type Staging struct {
	Op Op
	// First: drop everything that was staged before.
	First bool
	Data  []byte
	// Last: the snapshot is complete. The owner verifies it and calls [Core.Staged].
	Last bool
}

// maxSnapshotSkip bounds SnapshotRequest.Skip. It is larger than any burst of several frames.
const maxSnapshotSkip = 1 << 20

// requestSnapshot asks the owner for the part of a snapshot that a receiver needs.
func (c *Core) requestSnapshot(to ReplicaID, purpose Purpose, f *Fetch) {
	if f.Skip < 0 || f.Skip > maxSnapshotSkip {
		c.ignore(IgnoredMalformed)
		return
	}
	// A longer burst would take longer to make than the receiver waits. A repeated request gets the
	// rest of its burst, so that losses cannot make Skip grow beyond its bound.
	size := c.snapshotChunkBytes()
	chunks := max(min(c.cfg.Limits.Burst, burstBytes/size)-f.Skip/size, 1)
	r := SnapshotRequest{
		To: to, Purpose: purpose, View: c.promised, At: f.At, Offset: f.Offset, Cursor: f.Cursor, Skip: f.Skip,
		Bytes: chunks * size,
	}
	if p := &c.lead.followers[to]; f.At != 0 && f.Skip == 0 && f.Offset >= p.bursts.offset {
		if more := c.takeExtra(p); more.bytes > r.Bytes/2 {
			r.Bytes, r.long = r.Bytes+more.bytes, true
		}
	}
	c.out.Snapshots = append(c.out.Snapshots, r)
}

// chunkOverhead is the size of MessagePack, and of the cursor for a key of ordinary length.
const chunkOverhead = 64

// snapshotChunkBytes returns how many bytes of a snapshot fit into one datagram.
func (c *Core) snapshotChunkBytes() int {
	return max(c.cfg.Limits.BatchBytes-chunkOverhead, 16)
}

// SendSnapshot sends a part of a snapshot in a burst of datagrams. It also keeps the log after the
// snapshot for the receiver.
func (c *Core) SendSnapshot(now Time, r SnapshotRequest, p SnapshotPiece) {
	c.now = now
	if p.Op < c.log.base || p.Op > c.log.chosen {
		return // useless, because the entries after it are gone
	}
	data, offset := p.Data, uint64(0)
	if p.Op == r.At {
		data, offset = data[min(r.Skip, len(data)):], r.Offset
	}
	c.pin(r.To, p.Op)
	size, from := c.snapshotChunkBytes(), offset
	if sent := &c.lead.followers[r.To].bursts; r.long {
		size, sent.offset = r.Bytes, offset+uint64(len(data))
	} else if offset == 0 {
		sent.offset = 0
	}
	for left := (len(data) - 1) / size; left >= 0; left-- {
		part := data[:min(size, len(data))]
		data = data[len(part):]
		b := SnapshotChunk{Purpose: r.Purpose, From: from, Offset: offset, Data: part, Left: left}
		if left == 0 {
			b.Next, b.Last = p.Next, p.Last
		}
		offset += uint64(len(part))
		body := appendSnapshotChunk(c.chunks.get(now, len(part)+chunkOverhead), &b)
		c.send(r.To, frame(wire.KindSnapshot, r.View, p.Op, c.log.chosen, body))
	}
}

func (c *Core) stepSnapshot(m *Message) {
	var b SnapshotChunk
	if snapshotBody.DecodeShared(m.Body, &b) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	if b.Purpose == Extend && c.xfer == nil && !c.needsSnapshot(m, b.Offset) {
		return
	}
	x := c.xfer
	switch {
	case x == nil || m.View != x.view || m.Sender != x.source || b.Purpose != x.purpose:
		c.ignore(IgnoredWrongStatus)
	case c.fencing:
		c.ignore(IgnoredFencing)
	case x.purpose == Extend && c.snapshot.op != 0 && m.Op > c.snapshot.op && c.log.last() >= c.snapshot.op:
		// The missing entries were only late. The leader keeps no log for a snapshot that the
		// follower has passed, so under load one snapshot would replace another for ever.
		c.dropTransfer()
		c.dropSnapshot()
	case b.Offset == 0 && m.Op > c.snapshot.op && m.Op > x.have():
		c.beginSnapshot(m)
		c.appendChunk(m, &b)
	case m.Op == c.snapshot.op && !c.snapshot.done && m.Incarnation != c.snapshot.incarnation:
		c.dropSnapshot() // the next request is for the beginning
	case m.Op == c.snapshot.op && b.continues(c.snapshot.offset) && !c.snapshot.done:
		// A long burst has arrived after the answer to a repeated request. It counts as the answer
		// to the latest one.
		b.Data, b.From = b.Data[c.snapshot.offset-b.Offset:], c.snapshot.asked
		c.appendChunk(m, &b)
	case m.Op == c.snapshot.op && b.Offset < c.snapshot.offset && !c.snapshot.done:
		x.trip.answeredTwice()
		c.backOffFetch(x) // the part arrived twice, so the first one was only slow
		c.ignore(IgnoredGap)
	case m.Op != c.snapshot.op || b.Offset != c.snapshot.offset || c.snapshot.done:
		c.ignore(IgnoredGap)
	default:
		c.appendChunk(m, &b)
	}
}

// continues reports whether the part begins before an offset, and ends after it.
func (b *SnapshotChunk) continues(offset uint64) bool {
	return b.Offset < offset && offset-b.Offset < uint64(len(b.Data))
}

// needsSnapshot reports whether a follower in status Normal needs the snapshot that its leader
// sends. If so, it begins a transfer.
func (c *Core) needsSnapshot(m *Message, offset uint64) bool {
	if !c.fromLeader(m) {
		return false
	}
	if m.Op <= c.log.last() {
		c.ignore(IgnoredDuplicate)
		return false
	}
	if offset > 0 { // the follower reports its gap again, if it has one
		c.ignore(IgnoredGap)
		return false
	}
	c.xfer = &transfer{purpose: Extend, source: m.Sender, view: m.View, from: c.log.chosen, chosen: c.log.chosen, need: m.Op}
	return true
}

// beginSnapshot drops what was staged before, and the entries copied after it.
func (c *Core) beginSnapshot(m *Message) {
	c.dropSnapshot()
	c.snapshot = snapshotCopy{op: m.Op, source: m.Sender, incarnation: m.Incarnation}
	x := c.xfer
	x.from, x.bodies, x.chosen = c.log.chosen, nil, max(c.log.chosen, m.Chosen)
}

// appendChunk stages the next part of a snapshot. b points into the message.
func (c *Core) appendChunk(m *Message, b *SnapshotChunk) {
	i := &c.snapshot
	data := append(c.chunks.get(c.now, len(b.Data)), b.Data...)
	c.out.Stage = append(c.out.Stage, Staging{Op: i.op, First: i.offset == 0, Data: data, Last: b.Last})
	i.offset += uint64(len(b.Data))
	i.skip += len(b.Data)
	i.done = b.Last
	if b.Left == 0 {
		i.cursor, i.skip = bytes.Clone(b.Next), 0
	}
	c.progressed(m)
	// Only the end of the latest burst that was requested causes another request. Otherwise every
	// request that was repeated because the network was slow would cause the rest of the snapshot
	// to be sent once more.
	if b.Left == 0 && !b.Last && b.From == i.asked {
		c.fetch()
	}
}

// Staged reports whether the snapshot at op, whose last part was in Ready.Stage, is complete and
// valid. If not, the transfer begins again.
func (c *Core) Staged(now Time, op Op, ok bool) {
	c.now = now
	switch {
	case c.snapshot.op != op:
	case !ok:
		c.dropSnapshot()
	case c.snapshot.done:
		c.snapshot.staged = true
		if x := c.xfer; x != nil {
			c.copyAboveSnapshot(x)
			c.proceed()
		}
	}
	c.check()
}

// copyAboveSnapshot continues a transfer with the entries after the complete snapshot.
func (c *Core) copyAboveSnapshot(x *transfer) {
	x.from, x.bodies = c.snapshot.op, nil
	x.chosen = max(x.chosen, c.snapshot.op)
	if x.purpose == Extend {
		x.need = x.chosen
	}
}

// resumeSnapshot lets a transfer use the snapshot that an earlier one left. A complete one can
// always be used. A part can be used only with the same source, because snapshots of two sources
// differ in their bytes.
func (c *Core) resumeSnapshot() {
	i, x := &c.snapshot, c.xfer
	switch {
	case i.op == 0:
	case i.op <= c.log.chosen, !i.done && i.source != x.source:
		c.dropSnapshot()
	case i.staged:
		c.copyAboveSnapshot(x)
	}
}

// dropSnapshot discards the staged snapshot.
func (c *Core) dropSnapshot() {
	if c.snapshot.op != 0 {
		c.snapshot = snapshotCopy{}
		c.out.Stage, c.out.Unstage = nil, true
	}
}

// restoreSnapshot replaces the state by the staged snapshot, and the log by the entries that follow
// it.
func (c *Core) restoreSnapshot(above [][]byte) {
	op := c.snapshot.op
	assert(op > c.log.chosen, "a snapshot at op %d would replace a log that is chosen up to op %d", op, c.log.chosen)
	c.log = oplog{base: op, chosen: op, bodies: above, pages: newPages(&c.cfg.Limits)}
	c.delivered, c.kept = op, 0
	c.recordSnapshot(op)
	c.out.Restore = op
	c.snapshot = snapshotCopy{}
}

// finishExtend completes a transfer to a follower in status Normal, after the offload was fenced
// and drained. Entries that the drain has delivered stay in the log. If the log now reaches beyond
// the snapshot, the snapshot is dropped.
func (c *Core) finishExtend() {
	x := c.xfer
	c.xfer = nil
	switch last := c.log.last(); {
	case c.snapshot.staged && last < c.snapshot.op:
		c.restoreSnapshot(x.bodies)
	case last < x.have():
		c.log.bodies = append(c.log.bodies, x.bodies[last-x.from:]...)
	}
	c.dropSnapshot()
	c.learnChosen(x.chosen)
	c.resetDetector()
	c.arm()
	c.acknowledge()
}
