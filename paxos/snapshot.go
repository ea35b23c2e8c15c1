package paxos

import "github.com/anodekv/anode/internal/wire"

// Snapshot transfer. A replica that needs entries which its source no longer holds receives a
// snapshot of the applied state instead. Snapshots are taken on demand, at the last applied op. The
// source's owner keeps one for as long as somebody reads it. The receiver's owner stages the parts
// beside its own state. Then the entries after the snapshot are copied, and snapshot, log and
// lastNormal are installed in one step.
//
// A snapshot contains only chosen ops, so it is valid in every view. In a replica whose status is
// Normal it may only extend the log. If the log has grown past the snapshot in the meantime, the
// snapshot is dropped.

// SnapshotRequest asks the owner of a core for a part of a snapshot, which it passes to
// [Core.SendSnapshot]. Any snapshot will do whose op is not below [State.Oldest]. The one at op At
// is preferred, and otherwise a new one.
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
	// Size is about how many bytes the whole snapshot has. Room is how many bytes of log may be
	// kept for its receiver in addition to [Limits.PinBytes]; both ends must have that much memory.
	Size, Room int
}

// Staging is a part of a snapshot that the owner keeps beside its state until Restore.
type Staging struct {
	Op Op
	// First: drop everything that was staged before.
	First bool
	Data  []byte
	// Last: the snapshot is complete. The owner verifies it and calls [Core.Staged].
	Last bool
	// From is the node of the source, if the members have names.
	From string
}

// maxSnapshotSkip bounds SnapshotRequest.Skip. It is larger than any burst of several frames.
const maxSnapshotSkip = 1 << 20

// requestSnapshot asks the owner for the part of a snapshot that a receiver needs.
func (c *Core) requestSnapshot(to ReplicaID, purpose Purpose, f *Fetch) {
	if f.Skip < 0 || f.Skip > maxSnapshotSkip {
		c.ignore(IgnoredMalformed)
		return
	}
	// A receiver retransmits its request while an iteration takes long. A burst for each copy would
	// make the next iteration longer still.
	for _, r := range c.out.Snapshots {
		if r.To == to && r.Purpose == purpose && r.View == c.promised && r.At == f.At && r.Offset == f.Offset {
			c.ignore(IgnoredDuplicate)
			return
		}
	}
	r := SnapshotRequest{
		To: to, Purpose: purpose, View: c.promised, At: f.At, Offset: f.Offset, Cursor: f.Cursor, Skip: f.Skip,
	}
	r.Bytes, r.long = c.followers.snapshotBurst(c.now, to, f, &c.log)
	c.out.Snapshots = append(c.out.Snapshots, r)
}

// chunkOverhead is the size of MessagePack, and of the cursor for a key of ordinary length.
const chunkOverhead = 64

// chunkBytes returns how many bytes of a snapshot fit into one datagram.
func (l *Limits) chunkBytes() int { return max(l.BatchBytes-chunkOverhead, 16) }

// SendSnapshot sends a part of a snapshot in a burst of datagrams. It also keeps the log after the
// snapshot for the receiver.
func (c *Core) SendSnapshot(now Time, r SnapshotRequest, p SnapshotPiece) {
	c.agenda.open()
	c.now = now
	if p.Op < c.log.oldest() || p.Op > c.log.chosen {
		return // useless, because the entries after it are gone
	}
	data, offset := p.Data, uint64(0)
	if p.Op == r.At {
		data, offset = data[min(r.Skip, len(data)):], r.Offset
	}
	c.followers.sentSnapshot(now, r.To, &p, offset, len(data), r.long, &c.log)
	size, from := c.cfg.Limits.chunkBytes(), offset
	if r.long {
		size = r.Bytes
	}
	for left := (len(data) - 1) / size; left >= 0; left-- {
		part := data[:min(size, len(data))]
		data = data[len(part):]
		b := SnapshotChunk{Purpose: r.Purpose, From: from, Offset: offset, Data: part, Left: left}
		if left == 0 {
			b.Next, b.Last = p.Next, p.Last
		}
		if offset == 0 {
			b.Size = p.Size
		}
		offset += uint64(len(part))
		body := appendSnapshotChunk(c.chunks.get(now, len(part)+chunkOverhead), &b)
		c.send(r.To, frame(wire.KindSnapshot, r.View, p.Op, c.log.chosen, body))
	}
}

func (c *Core) stepSnapshot(m *Message, b *SnapshotChunk) {
	if b.Purpose == Extend && !c.xfer.active() {
		if !c.needsSnapshot(m, b.Offset) {
			return
		}
		c.xfer.begin(Extend, m.Sender, m.View, c.log.chosen, m.Op, &c.cfg.Timing)
	}
	if !c.fromSource(m, b.Purpose) {
		return
	}
	a := c.xfer.addChunk(c.now, m, b, &c.log, &c.chunks, &c.cfg.Timing)
	c.noteArrival(a)
	if a == takenLast {
		c.fetch()
	}
}

// needsSnapshot reports whether a follower in status Normal needs the snapshot that its leader
// begins to send.
func (c *Core) needsSnapshot(m *Message, offset uint64) bool {
	switch {
	case !c.fromLeader(m):
	case m.Op <= c.log.last():
		c.ignore(IgnoredDuplicate)
	case offset > 0: // the follower reports its gap again, if it has one
		c.ignore(IgnoredGap)
	default:
		return true
	}
	return false
}

// Staged reports whether the snapshot at op, whose last part was in Ready.Stage, is complete and
// valid. If not, the transfer begins again after a pause.
func (c *Core) Staged(now Time, op Op, ok bool) {
	c.agenda.open()
	c.now = now
	if c.xfer.staged(now, op, ok, &c.cfg.Timing) {
		c.proceed()
	}
	c.check()
}

// restoreSnapshot replaces the state by the staged snapshot at op, and the log by the entries that
// follow it.
func (c *Core) restoreSnapshot(op Op, above [][]byte) {
	assert(op > c.log.chosen, "a snapshot at op %d would replace a log that is chosen up to op %d", op, c.log.chosen)
	c.log = newLog(op, above, &c.cfg.Limits)
	c.recordSnapshot(op)
	c.out.Restore = op
}
