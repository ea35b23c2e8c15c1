package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Forget records that all participants have applied a commit, so that nobody will ask for it.
type Forget struct {
	logOnly
	Message twopc.Forget
}

// ID returns the ID of the transaction.
func (c *Forget) ID() txn.ID { return c.Message.ID }

func (c *Forget) check(*Decoder) *txn.Refusal { return checkClient(c.Message.ID) }

func (c *Forget) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	id := c.Message.ID
	if r := s.find(id); r != nil && r.status == txn.StatusCommitted && len(r.members) > 0 {
		s.counts.Forgotten++
		s.dropMembers(r)
		s.prune(s.sessions[id.Client])
	}
	return Result{Status: txn.StatusNone}
}
