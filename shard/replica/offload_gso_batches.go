package replica

import (
	"encoding/binary"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
)

// GSO batches take other paths through drivers and programs than single packets, so they have tests
// of their own. Each is an Accept of op 0 in two pieces; a longer one would fail too often on a
// network that loses packets. They are sent only while entries travel as GSO batches, because
// pieces make the receiver's system join packets.
//
// A question about GSO batches has Header.Op set to aboutGSOBatches.
const aboutGSOBatches wire.Op = 1

// gsoBatchTest returns a test that leaves as a GSO batch for some members, if GSO batches reach
// them.
func gsoBatchTest(r *Replica, chosen, round wire.Op, to ...wire.Addr) (f wire.Frame, ok bool) {
	paths, ok := r.conn.(interface {
		transport.PathFinder
		transport.GSOBatchFinder
	})
	if !ok || len(to) == 0 || slices.ContainsFunc(to, func(a wire.Addr) bool { return !paths.GSOBatches(a) }) {
		return f, false
	}
	size := min(paths.PathTo(to[0], 0).Bytes, pathmtu.MaxGSOBatch-r.acceptSize(0))
	f = r.proofFrame(wire.KindAccept, chosen, 0)
	f.Body = make([]byte, size)
	binary.LittleEndian.PutUint64(f.Body, uint64(round))
	return f, true
}

// gsoBatchCopies tests the broadcast of GSO batches: once when a replica begins to lead, and then
// after each round in which it has sent one. A follower that knows these tests sends a second
// answer.
type gsoBatchCopies struct {
	// idle: no entry has been a GSO batch since the last test.
	idle   bool
	checks [wire.MaxReplicas]check
}

// send broadcasts a test if one is due, and returns Header.Op for the questions of the round.
func (t *gsoBatchCopies) send(r *Replica) wire.Op {
	p := &r.offload.proof
	for m := range t.checks {
		if c := &t.checks[m]; c.answered+silentRounds <= p.round {
			c.misses = 0
		}
	}
	if _, misses := t.worst(); t.idle && misses == 0 || !p.leader.tested {
		return 0
	}
	f, ok := gsoBatchTest(r, 0, p.round, r.others...)
	if !ok {
		return 0
	}
	size, same := r.commonPackets(r.acceptSize(len(f.Body)))
	via, ok := r.offload.kernel.Broadcast(size)
	if t.idle = true; !ok || !same {
		return 0
	}
	f.Flags = wire.FlagBroadcast
	r.sendAlone(p.leader.through(via), &f)
	return aboutGSOBatches
}

// answered takes the second answer of a round, and reports whether to test again soon.
func (t *gsoBatchCopies) answered(f *wire.Frame, round wire.Op) (again bool) {
	c := &t.checks[f.Sender]
	if c.answered == round {
		return false
	}
	if c.misses++; c.answer(round, f.Op) {
		c.misses = 0
	}
	return c.misses > 0 && c.misses < proofMisses
}

// worst returns the member that has missed the most tests in a row.
func (t *gsoBatchCopies) worst() (member wire.ReplicaID, misses int) {
	for m, c := range t.checks {
		if c.misses > misses {
			member, misses = wire.ReplicaID(m), c.misses
		}
	}
	return member, misses
}

// use notes that an entry is a GSO batch, and reports whether it may be broadcast.
func (t *gsoBatchCopies) use() bool {
	t.idle = false
	_, misses := t.worst()
	return misses == 0
}

// gsoBatchReplies tests the replies to GSO batches. After its kernel has stored one, a follower
// asks for GSO batches in place of read-index probes, until one is answered or comes to the
// process.
type gsoBatchReplies struct {
	// largest is the largest body that the kernel has stored in this round.
	largest int
	// from is the first round whose test ends the asking, or 0.
	from wire.Op
}

// ask returns Header.Op for the question of a round.
func (t *gsoBatchReplies) ask(r *Replica, round wire.Op) wire.Op {
	if size := r.acceptSize(t.largest); size > pathmtu.Floor && size > r.pathBytes(0) {
		t.from = round
	}
	if t.largest = 0; t.from == 0 {
		return 0
	}
	return aboutGSOBatches
}

// ended notes that the test of a round was not lost.
func (t *gsoBatchReplies) ended(round wire.Op) {
	if round >= t.from {
		t.from = 0
	}
}
