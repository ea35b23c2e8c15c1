package participant

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Level raises the feature level of the shard. The following commands have the meaning of the new
// level. A replica that does not know the level must give up its state after it.
type Level struct {
	wholeShard
	Message twopc.Level
}

func (c *Level) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if meaning(s.level).usesXXH64() && !meaning(c.Message.To).usesXXH64() {
		s.store.UseXXH3From(at.Op + 1)
	}
	s.level = max(s.level, c.Message.To)
	s.passTime(s.proposed)
	return Result{Status: txn.StatusNone}
}

// Level returns the feature level of the shard.
func (r *Reader) Level() wire.Level { return r.level }

// MissingLevel returns a feature level that a command needs and a shard at a level lacks, or 0. It
// covers the levels at which shards serve.
func MissingLevel(c Command, level wire.Level) wire.Level {
	if t, ok := c.(Transaction); ok {
		return t.Work().MissingLevel(level)
	}
	return 0
}
