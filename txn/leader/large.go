package leader

import (
	"cmp"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

// Large transactions. They take the same way as others, as one command. But they need a feature
// level, they keep each replica busy for long, and they are in its memory several times.

const (
	// quickBytes is the size up to which a request is handled well within an election timeout.
	quickBytes = txn.BasicValueBytes + 64<<10
	// requestFactor allows for the entries of a request that is not decoded yet.
	requestFactor = 2
	// A large command needs room for largeCopies times its bytes, and largeEntryBytes for each
	// entry. A node has as much again beside the room for its data.
	largeCopies     = 3
	largeEntryBytes = 256
	// usualEntries is how many entries of each prepared transaction do not count as large work.
	usualEntries = 16
	// headBytes is the beginning of a request that has its ID.
	headBytes = 64
)

// SilenceOfRequest returns for how long a request of so many bytes may keep the leader silent until
// it is in the log.
func SilenceOfRequest(bytes int) wire.Duration {
	if bytes <= quickBytes {
		return 0
	}
	return requestFactor * wire.Duration(bytes) * times.SilencePerByte
}

// Silence returns for how long the transactions that are in flight or prepared may keep a member of
// the shard silent. It is 0 unless they are large.
func (l *Leader) Silence() wire.Duration {
	silence := l.inFlight.silence
	if n, locked := l.state.Locked(); n > 0 && locked.Entries-n*usualEntries > txn.BasicEntries {
		silence = max(silence, silenceOf(locked))
	}
	return silence
}

func silenceOf(s txn.Size) wire.Duration {
	return wire.Duration(s.Entries)*times.SilencePerEntry + wire.Duration(s.KeyBytes+s.ValueBytes)*times.SilencePerByte
}

// refuseUnread refuses a large transaction before it is copied and decoded, if this replica does
// not lead, or if that alone could exhaust its memory. It reports whether it did.
func (l *Leader) refuseUnread(from sender, kind wire.Kind, body []byte) bool {
	if len(body) <= quickBytes || !from.Addr.IsValid() {
		return false
	}
	id, ok := participant.Identify(participant.Encode(kind, body[:headBytes]))
	var why *txn.Refusal
	switch room := largeCopies * len(body); {
	case !ok:
		return false
	case l.role != leading:
		why = l.notLeading()
	case l.memory.bytes != 0 && int64(room) > cmp.Or(l.memory.spare, l.memory.bytes) && len(body) > txn.BasicCommandBytes && !l.knows(id):
		why = l.memory.noRoomFor(room)
	default:
		return false
	}
	l.refuse(from, &request{kind: kind, command: &participant.Submit{Message: txn.Submit{ID: id}}}, why)
	return true
}

// exceedsSpare refuses large work that needs more room than the node has beside the shard's data.
// This bounds reads and deletes, which a full shard accepts. Other work has a room of 0.
func (m *memoryLimit) exceedsSpare(room int) *txn.Refusal {
	spare := cmp.Or(m.spare, m.bytes)
	switch {
	case spare == 0, room == 0, int64(m.inFlight.room+room) <= spare:
		return nil
	case int64(room) <= spare:
		return &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "other large transactions take the memory"}
	}
	return &txn.Refusal{Reason: txn.ReasonOutOfMemory, Detail: fmt.Sprintf(
		"the transaction needs %d MB, and node %s has %d MB for it: use fewer keys at a time, or raise memory-limit there",
		room/1e6, m.node, spare/1e6)}
}

// refuseUnreadValidation is refuseUnread for a validation.
func (l *Leader) refuseUnreadValidation(from wire.Caller, body []byte) bool {
	if len(body) <= quickBytes {
		return false
	}
	why := l.memory.exceedsSpare(largeCopies * len(body))
	if l.role != leading {
		why = l.notLeading()
	}
	var nonce uint64
	if why == nil || !wire.DecodeHead(body, func(d *wire.Decoder) {
		if d.Struct() > 0 {
			nonce = d.Uint(64)
		}
	}) {
		return false
	}
	l.refuseRead(l.newRead(readID{wire.KindValidate, from, nonce}, nil), why)
	return true
}

// knows reports whether a transaction is in flight or has a record.
func (l *Leader) knows(id txn.ID) bool {
	for _, r := range l.inFlight.byHash {
		if r.id() == id {
			return true
		}
	}
	_, found := l.state.Find(id)
	return found
}
