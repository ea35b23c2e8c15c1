package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Collect removes old versions of keys, the oldest first. One Collect removes a bounded number.
type Collect struct {
	wholeShard
	Message twopc.Collect
}

func (c *Collect) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	s.store.CollectSome(min(c.Message.Below, s.clock), maxCollected)
	return Result{Status: txn.StatusNone}
}

// Garbage returns how many versions were replaced before a time, and the time of the last one of
// them. It counts up to limit.
func (r *Reader) Garbage(below txn.Timestamp, limit int) (n int, last txn.Timestamp) {
	return r.store.Garbage(below, limit)
}
