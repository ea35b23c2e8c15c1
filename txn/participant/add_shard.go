package participant

import (
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
)

// addShard gives out the number of a new shard, at shard 0. Of two commands with the same number
// the first one counts.
type addShard struct {
	aboutSlots
	message metadata.Addition
}

func (c *addShard) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if o := s.own.change(); len(o.Added) == 0 || o.Added[len(o.Added)-1].ID < c.message.ID {
		o.Added, o.AddedAt = append(slices.Clip(o.Added), c.message), at.Op
	}
	return Result{Status: txn.StatusNone}
}
