package participant

import (
	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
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
	if s.level < feature.XXH3 && c.Message.To >= feature.XXH3 {
		s.store.UseXXH3From(at.Op + 1)
	}
	s.level = max(s.level, c.Message.To)
	s.passTime(s.proposed)
	return Result{Status: txn.StatusNone}
}

// Level returns the feature level of the shard.
func (r *Reader) Level() wire.Level { return r.level }

// TooOldFor reports whether a command has reserved keys, user records, a credential or a gate
// before the level allows them. Older versions cannot read such a command, so all members must skip
// it.
func (r *Reader) TooOldFor(c Command) bool {
	if r.tooOldForSlots(c) {
		return true
	}
	if _, isGate := c.(*setGate); isGate {
		return r.level < feature.Gate
	}
	if r.level >= feature.Users {
		return false
	}
	if _, users := c.(*setUser); users || CredentialOf(c) != 0 {
		return true
	}
	if r.level >= feature.Expiry {
		return false
	}
	t, ok := c.(Transaction)
	return ok && t.Work().HasReservedKeys()
}

// CheckBasic returns a [txn.LimitError] if a command of so many bytes needs [feature.Large].
// Below that level all members skip it, as older versions do.
func CheckBasic(c Command, bytes int) error {
	if bytes <= txn.BasicEntries { // an entry takes more than a byte
		return nil
	}
	if bytes > txn.BasicCommandBytes {
		return &txn.LimitError{What: "a request", Unit: "bytes", Size: bytes, Limit: txn.BasicCommandBytes}
	}
	t, ok := c.(Transaction)
	if !ok {
		return nil
	}
	var size txn.Size
	size.Add(t.Work())
	return size.CheckBasic(t.Work().Writes)
}
