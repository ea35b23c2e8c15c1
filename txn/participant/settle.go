package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Settle gives a prepared transaction the outcome that transaction recovery has found, or ends one
// whose withdrawal is on disk. It has no effect on a transaction that has an outcome.
type Settle struct {
	logOnly
	Message twopc.Settle
}

// ID returns the ID of the transaction.
func (c *Settle) ID() txn.ID { return c.Message.ID }

func (c *Settle) check(*Decoder) *txn.Refusal { return checkClient(c.Message.ID) }

func (c *Settle) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	m := &c.Message
	r := s.find(m.ID)
	switch {
	case r == nil:
		return Result{Status: txn.StatusNone}
	case r.standing == twopc.Withdrawn && m.Commit:
		return s.alarm(r, "a participant has committed a transaction that was withdrawn")
	case r.standing == twopc.Withdrawn:
		return s.finish(r, txn.StatusAborted, 0)
	case r.status == txn.StatusYes && r.frozen && !m.Frozen:
		return r.result() // what was found before the transaction was frozen may have changed
	case r.status == txn.StatusYes && m.Commit:
		s.counts.SettledCommits++
		return s.commit(r, max(m.Time, r.time), at)
	case r.status == txn.StatusYes:
		s.counts.SettledAborts++
		if m.Frozen && m.Because == s.shard {
			s.counts.SettledLost++
		}
		return s.finish(r, txn.StatusAborted, 0)
	case m.Commit != (r.status == txn.StatusCommitted):
		return s.alarm(r, "the logs of the participants contradict each other")
	}
	return r.result()
}
