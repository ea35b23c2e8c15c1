package participant

import "github.com/anodekv/anode/txn"

// EndSession closes the session of a client that does not need it any more. It has no effect if the
// session is closed or was opened again.
type EndSession struct {
	logOnly
	Message txn.EndSession
}

// ID returns the client and the number with which it opened the session.
func (c *EndSession) ID() txn.ID { return txn.ID{Client: c.Message.Client, Seq: c.Message.First} }

func (c *EndSession) check(*Decoder) *txn.Refusal { return checkClient(c.ID()) }

func (c *EndSession) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if s.foreign(c.Message.Client, c.Message.Credential) {
		return Result{Status: txn.StatusExpired}
	}
	if open := s.sessions[c.Message.Client]; open != nil && open.open() && open.op == c.Message.Session {
		s.raiseLowWater(open, c.Message.LowWater, 0)
		s.close(open)
	}
	return Result{Status: txn.StatusExpired}
}
