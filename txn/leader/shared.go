package leader

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// Requests that several callers share. One key must not delay the callers of the others.

// skips reports whether the answer to a shared read leaves a key out: if its caller would have to
// wait for a lock, or to take turns with others, or is denied when it asks alone.
func (l *Leader) skips(r *read, key []byte) bool {
	if _, locked := l.order.LockedKey(0, key); locked {
		return true
	}
	if id := r.from.Ticket.Credential; id != 0 && !l.users.user(id).MayRead(key) {
		return true
	}
	return !r.Linearizable && l.order.Contended(key)
}

// answerShared answers a shared read at once, without the keys that would make it wait or its
// answer large.
func (l *Leader) answerShared(r *read, w *waiter) {
	reply, size := l.pool.getReadReply(), 0
	defer l.pool.putReadReply()
	reply.Nonce, reply.Applied = r.nonce, l.state.Applied()
	for i, key := range r.Keys {
		present := participant.PresentOf(l.state, key)
		v := present.Value
		if l.skips(r, key) || size+len(v.Value) > txn.MaxSharedBytes {
			v = txn.Value{}
			reply.Skipped |= 1 << i
		} else {
			reply.Changed = max(reply.Changed, l.shard.LastChange(key, &v))
			reply.Written = max(reply.Written, present.Written)
		}
		reply.Values = append(reply.Values, v)
		size += bytesPerValue + len(v.Value)
	}
	l.sendValues(r, w, reply, size)
}

// merged reports whether the command is a Submit with the transactions of several callers.
func (r *request) merged() bool {
	s, ok := r.command.(*participant.Submit)
	return ok && len(s.Message.Parts) > 0
}
