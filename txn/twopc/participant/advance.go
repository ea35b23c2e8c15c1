package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Advance changes no key. It moves the shard's clock, as every command does.
type Advance struct {
	logOnly
	Message twopc.Advance
}

func decodeAdvance(_ *Decoder, body []byte, _ commandHash) (Command, error) {
	c := new(Advance)
	return c, twopc.AdvanceBody.Decode(body, &c.Message)
}

// ID returns the zero ID.
func (c *Advance) ID() txn.ID { return txn.ID{} }

func (c *Advance) check(*Decoder) *txn.Refusal { return nil }

func (c *Advance) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	s.follow(c.Message.To)
	if c.Message.Watched {
		s.history.SetWatched()
	}
	return Result{Status: txn.StatusNone}
}
