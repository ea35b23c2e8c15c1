package journal

// A damaged write of the node log may have had a piece of any journal. It is harmless only for
// those that appear behind it. So each write fills the rest of its last block with empty pieces of
// the members that have none in it. That costs the disk nothing.

// roll has the members of a node log, and some that have left since the lap began.
type roll struct {
	members []*member
	next    int // the first one to call, if a block has no room for all
}

// call adds empty pieces to a write.
func (r *roll) call(b *pieceBatch) {
	room := wholeBlocks(len(b.buffer)) - len(b.buffer)
	for range r.members {
		if room < pieceHead {
			return
		}
		r.next = (r.next + 1) % len(r.members)
		if m := r.members[r.next]; m.inWrite != b.number {
			at, durable := len(b.buffer), m.writer.durable()
			b.buffer, room = b.buffer[:at+pieceHead], room-pieceHead
			(&piece{stream: m.stream, from: durable, reach: durable}).putHead(b.buffer[at:])
		}
	}
}
