package mover

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
)

// Each request names the ownership version that its client knows, and is served only if the client
// knows enough. So no client misses a shard, or mixes what two owners have said about a key.

// slotsMoved is what the errors of programs say that cannot follow a move.
const slotsMoved = "hash slots have moved between shards: if this error stays, upgrade the program to the current SDK"

// wrongVersion returns the refusal of a request that names another version than the shard's.
func (m *Mover) wrongVersion(named wire.Op) *txn.Refusal {
	if named > m.State.Ownership().Version {
		return &txn.Refusal{Reason: txn.ReasonNotReady, Detail: "the client knows of a later move than this leader"}
	}
	return m.wrongShard(slotsMoved)
}

func (m *Mover) wrongShard(detail string) *txn.Refusal {
	return &txn.Refusal{Reason: txn.ReasonWrongShard, Shard: uint32(m.State.Shard()), Detail: detail}
}

// CheckCommand returns why a command is not even answered from a record, or nil.
func (m *Mover) CheckCommand(fromClient bool, command participant.Command) *txn.Refusal {
	switch c := command.(type) {
	case *participant.Submit, *participant.Prepare, *participant.OpenSession:
		return m.reclaim.refusal()
	case *participant.Resolve:
		// Another client asks. The transaction may have run at a shard that it does not know.
		if c.Message.Session == 0 && fromClient {
			if c.Message.Ownership != m.State.Ownership().Version {
				return m.wrongVersion(c.Message.Ownership)
			}
			return m.reclaim.refusal()
		}
	}
	return nil
}

// CheckOwner returns why a transaction without a record is not logged, or nil. If its session has
// ended, an earlier copy may have committed, and the log says so. A follower's proposal is logged,
// too, or it would stay recorded.
func (m *Mover) CheckOwner(fromClient bool, command participant.Command) *txn.Refusal {
	t, ok := command.(participant.Transaction)
	switch {
	case !ok || !m.State.Misdirected(t) || !fromClient || !m.State.Awaits(t):
		return nil
	case participant.OwnershipOf(t) != m.State.Ownership().Version:
		return m.wrongVersion(participant.OwnershipOf(t))
	}
	return m.wrongShard("a key of the transaction belongs to another shard")
}

// Unmoved reports whether neither the shard nor the client of a read knows of a move. The decoder
// has then checked the keys.
func (m *Mover) Unmoved(ownership wire.Op) bool {
	return ownership|m.State.Ownership().Version == 0 && !m.reclaim.closed
}

// Reclaiming reports whether the shard serves no keys, because it doubts its slots.
func (m *Mover) Reclaiming() bool { return m.reclaim.closed }

// CheckRead returns why the shard cannot answer a read of keys or a validation of work with its
// slots, or nil. time is that of a read of the past, or of the first change of a watch, or 0.
func (m *Mover) CheckRead(ownership wire.Op, time txn.Timestamp, keys [][]byte, work *txn.Work) *txn.Refusal {
	if m.reclaim.closed {
		return m.reclaim.refusal()
	}
	o := m.State.Ownership()
	if ownership != o.Version && (time <= 0 || time > o.ValidThrough(ownership)) {
		return m.wrongVersion(ownership)
	}
	if len(keys) == 0 && work == nil {
		return nil
	}
	owned := o.At(time)
	switch i := slices.IndexFunc(keys, func(key []byte) bool { return !owned.HasKey(key) }); {
	case i >= 0 && time != 0:
		return &txn.Refusal{Reason: txn.ReasonTooOld, Detail: fmt.Sprintf("key %.64q belonged to another shard at that time", keys[i])}
	case i >= 0 || work != nil && !m.State.Owns(work):
		return m.wrongShard("a key of the request belongs to another shard")
	}
	return nil
}

// HiddenFrom returns the slots of the stored keys that a scan must not show.
func (m *Mover) HiddenFrom(s *txn.ScanRequest) slots.Set {
	switch o := m.State.Ownership(); {
	case s.Copy: // the client drops the keys of a move that another shard owns
		return o.Foreign.Minus(o.Released()).Minus(o.In.Slots)
	case s.Time == 0 || s.Time > o.Changed:
		return o.Foreign
	default:
		return slots.All().Minus(o.At(s.Time))
	}
}
