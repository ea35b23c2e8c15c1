package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Advance changes no key. It moves the shard's clock, as every command does.
type Advance struct {
	wholeShard
	Message twopc.Advance
}

func (c *Advance) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	s.follow(c.Message.To)
	s.unproven.prove(c.Message.Durable)
	if c.Message.Watched {
		s.history.SetWatched()
	}
	return Result{Status: txn.StatusNone}
}
