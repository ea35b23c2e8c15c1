package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/txn/directory"
	"github.com/anodekv/anode/txn"
)

// addShard gives out the number of a new shard, at shard 0. Of two commands with the same number
// the first one counts.
type addShard struct {
	aboutSlots
	message directory.Addition
}

func (c *addShard) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if o := s.own.change(); len(o.Added) == 0 || o.Added[len(o.Added)-1].ID < c.message.ID {
		o.Added, o.AddedAt = append(slices.Clip(o.Added), c.message), at.Op
	}
	return Result{Status: txn.StatusNone}
}
