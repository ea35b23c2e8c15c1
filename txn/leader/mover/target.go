package mover

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/move"
)

// spareDivisor is the divisor of the memory limit that a copy leaves to the writes of clients.
const spareDivisor = 10

// target logs the batches that other shards send. It may drop a copy at any time, because the
// source keeps its keys until the slots are taken.
type target struct {
	*term
	purger  *purger
	reclaim *reclaim
	// dropAt is when the copy of attempt is given up.
	attempt wire.Op
	dropAt  wire.Time
	// released is the last attempt whose source is known to have let its slots go.
	released wire.Op
}

// tick drops a copy whose source is silent, or has given it up.
func (t *target) tick() {
	switch in := &t.State.Ownership().In; {
	case in.Attempt != t.attempt:
		t.attempt, t.dropAt = in.Attempt, t.at.Now.Add(times.MovePatience)
	case in.Attempt != 0 && t.at.Now >= t.dropAt:
		t.proposeStep(move.Step{Action: move.Drop, Attempt: in.Attempt}, t.wake)
	}
}

// receive takes a batch, and reports whether it could read it.
func (t *target) receive(from wire.Addr, source wire.ShardID, body []byte, unable *txn.Refusal) bool {
	m := new(move.Load)
	if move.LoadBody.DecodeShared(body, m) != nil || m.Source != source || m.Check(t.State.Shard()) != nil {
		return false
	}
	hasKeys := len(m.Keys) > 0
	m.Keys = nil // they lie in body
	if !t.enabled {
		reply := move.LoadReply{Attempt: m.Attempt, Number: m.Number, Reason: unable.Reason, View: unable.View}
		t.reply(duty.Reply, from, wire.KindLoadReply, move.LoadReplyBody.Append(nil, &reply))
		return true
	}
	t.hear(m)
	switch limit := t.at.Memory; {
	case m.Cancelled:
	case t.reclaim.doubts:
		t.answer(from, m, move.Busy, "has lost data, and finds out which slots it owns")
	case t.State.Ownership().Judge(m) != move.Next:
		t.judge(from, m)
	case hasKeys && m.Released == 0 && limit > 0 && t.State.Memory()+int64(len(body)) > limit-limit/spareDivisor:
		t.answer(from, m, move.Full, fmt.Sprintf("has no room for the keys on node %s: delete something, or raise memory-limit there", t.at.Node))
	case hasKeys && m.Released == 0 && int64(len(body)) > t.at.DiskRoom:
		t.answer(from, m, move.Full, fmt.Sprintf("has no room for the keys on the disk of node %s: free space there", t.at.DiskNode))
	default:
		t.proposeThen(wire.KindLoad, body, !m.Last, func() {
			if t.judge(from, m); m.Last {
				t.wake()
			}
		})
	}
	return true
}

// hear records what a batch says about the present copy.
func (t *target) hear(m *move.Load) {
	o := t.State.Ownership()
	switch in := &o.In; {
	case in.Attempt == 0:
		if m.Released != 0 {
			t.released = m.Attempt
		}
	case in.Source != m.Source && m.Released != 0 && t.released != in.Attempt && o.Judge(m) == move.Busy:
		// Nobody serves released slots, so they come first.
		t.proposeStep(move.Step{Action: move.Drop, Attempt: in.Attempt}, t.wake)
	case in.Source != m.Source || m.Attempt < in.Attempt:
	case m.Attempt == in.Attempt && !m.Cancelled:
		t.attempt, t.dropAt = in.Attempt, t.at.Now.Add(times.MovePatience)
	default:
		t.attempt, t.dropAt = in.Attempt, t.at.Now
		t.wake()
	}
}

// judge answers a batch from the applied state.
func (t *target) judge(to wire.Addr, m *move.Load) {
	switch o := t.State.Ownership(); {
	case o.Judge(m) == move.Next: // a later command of the same entry has made room for it
	case o.Judge(m) != move.Busy:
		t.answer(to, m, o.Judge(m), "")
	case o.Removed:
		t.answer(to, m, move.Busy, "is removed")
	case o.In.Attempt != 0:
		t.answer(to, m, move.Busy, fmt.Sprintf("is receiving slots from shard %d", o.In.Source))
	default:
		t.purger.neededUntil = t.at.Now.Add(times.IdleLook)
		t.answer(to, m, move.Busy, "still has old keys of the slots, which snapshot reads may need")
	}
}

// answer sends a verdict when the state that it describes is on disk.
func (t *target) answer(to wire.Addr, m *move.Load, v move.Verdict, detail string) {
	reply := move.LoadReply{
		Attempt: m.Attempt, Number: m.Number, Verdict: v, Detail: detail,
		Op: t.State.Applied(), Clock: t.State.Clock(), Users: t.State.Users().Digest(),
	}
	t.reply(duty.ReplyFromDisk, to, wire.KindLoadReply, move.LoadReplyBody.Append(nil, &reply))
}
