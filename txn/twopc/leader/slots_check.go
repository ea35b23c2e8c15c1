package leader

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Each request names the ownership version that its client knows, and is served only if the client
// knows enough. So no client misses a shard, or mixes what two owners have said about a key.

// slotsMoved is what the errors of programs say that cannot follow a move.
const slotsMoved = "hash slots have moved between shards: if this error stays, upgrade the program to the current SDK"

// wrongVersion returns the refusal of a request that names another version than the shard's.
func (l *Leader) wrongVersion(named wire.Op) *txn.Refusal {
	if named > l.state.Ownership().Version {
		return &txn.Refusal{Reason: txn.ReasonNotReady, Detail: "the client knows of a later move than this leader"}
	}
	return l.wrongShard(slotsMoved)
}

func (l *Leader) wrongShard(detail string) *txn.Refusal {
	return &txn.Refusal{Reason: txn.ReasonWrongShard, Shard: uint32(l.state.Group()), Detail: detail}
}

// checkSlots returns why a command is not even answered from a record, or nil.
func (l *Leader) checkSlots(from sender, command participant.Command) *txn.Refusal {
	switch c := command.(type) {
	case *participant.Submit, *participant.Prepare, *participant.OpenSession:
		return l.mover.reclaim.refusal()
	case *participant.Resolve:
		// Another client asks. The transaction may have run at a shard that it does not know.
		if c.Message.Session == 0 && from.isClient() {
			if c.Message.Ownership != l.state.Ownership().Version {
				return l.wrongVersion(c.Message.Ownership)
			}
			return l.mover.reclaim.refusal()
		}
	}
	return nil
}

// checkOwner returns why a transaction without a record is not logged, or nil. If its session has
// ended, an earlier copy may have committed, and the log says so. A follower's proposal is logged,
// too, or it would stay recorded.
func (l *Leader) checkOwner(from sender, command participant.Command) *txn.Refusal {
	t, ok := command.(participant.Transaction)
	switch {
	case !ok || !l.state.Misdirected(t) || !from.isClient() || !l.state.Awaits(t):
		return nil
	case participant.OwnershipOf(t) != l.state.Ownership().Version:
		return l.wrongVersion(participant.OwnershipOf(t))
	}
	return l.wrongShard("a key of the transaction belongs to another shard")
}

// refuseMisdirected refuses a read that the shard cannot answer with its slots, and reports whether
// it did.
func (l *Leader) refuseMisdirected(r *read) bool {
	if r.time != 0 {
		l.mover.purger.read(r.time)
	}
	if r.ownership|l.state.Ownership().Version == 0 && !l.mover.reclaim.closed {
		return false // the decoder has checked the keys
	}
	bad := l.checkRead(r)
	if bad != nil {
		l.refuseRead(r, bad)
	}
	return bad != nil
}

func (l *Leader) checkRead(r *read) *txn.Refusal {
	o, time := l.state.Ownership(), r.time
	switch {
	case r.users != nil, r.scan != nil && r.scan.Copy:
		return nil
	case l.mover.reclaim.closed:
		return l.mover.reclaim.refusal()
	case r.watch != nil:
		time = r.watch.FirstTime()
	}
	if r.ownership != o.Version && (time <= 0 || time > o.ValidThrough(r.ownership)) {
		return l.wrongVersion(r.ownership)
	}
	owned := o.At(r.time)
	switch i := slices.IndexFunc(r.keys, func(key []byte) bool { return !owned.HasKey(key) }); {
	case i >= 0 && r.time != 0:
		return &txn.Refusal{Reason: txn.ReasonTooOld, Detail: fmt.Sprintf("key %.64q belonged to another shard at that time", r.keys[i])}
	case i >= 0 || r.work != nil && !l.state.Owns(r.work):
		return l.wrongShard("a key of the request belongs to another shard")
	}
	return nil
}

// hiddenFrom returns the slots of the stored keys that a scan must not show.
func (l *Leader) hiddenFrom(s *txn.ScanRequest) slots.Set {
	switch o := l.state.Ownership(); {
	case s.Copy: // the client drops the keys of a move that another shard owns
		return o.Foreign.Minus(o.Released()).Minus(o.In.Slots)
	case s.Time == 0 || s.Time > o.Changed:
		return o.Foreign
	default:
		return slots.All().Minus(o.At(s.Time))
	}
}
