package participant

import "github.com/anodekv/anode/txn"

// applyLast applies the Prepare of the last participant. All others have voted yes, so a yes here
// is the decision. The record keeps its members, because they may ask for it.
//
// A commit time is not before any vote. If the clock cannot follow the others that far, the shard
// only votes, and the transaction ends like any other.
func (c *Prepare) applyLast(s *State, at txn.Position, began txn.Timestamp) Result {
	s.follow(c.Message.Last)
	result := c.vote(s)
	s.unproven.add(began, s.clock)
	if result.Voted && result.Status == txn.StatusYes && result.Time > c.Message.Last {
		result.Status = s.commit(s.find(c.ID()), result.Time, at).Status
		result.Standing = 0
	}
	return result
}

// unproven has the times of the last Prepares that the log does not show to be on f+1 disks. If a
// power loss takes one, the other participants abort. New leaders and restores need to know that.
//
// Those that have failed count, too, because a backup reads logs without their state.
type unproven struct{ First, Latest txn.Timestamp }

func (u *unproven) add(from, to txn.Timestamp) {
	if u.First == 0 {
		u.First = from
	}
	u.Latest = to
}

// prove removes the times up to one.
func (u *unproven) prove(durable txn.Timestamp) {
	switch {
	case u.First == 0, durable < u.First:
	case durable >= u.Latest:
		*u = unproven{}
	default:
		u.First = durable + 1
	}
}

// digest is 0 without such times.
func (u *unproven) digest() uint64 { return uint64(u.First) + uint64(u.Latest)<<1 }

// Unproven returns the time from which on the state may have commits that other shards abort after
// a power loss here, as far as the log shows. It returns 0 if there are none.
func (r Locks) Unproven() txn.Timestamp { return r.unproven.First }
