package participant

import "github.com/anodekv/anode/txn"

// OpenSession opens a client's session. It finds it open if it was applied before.
type OpenSession struct{ Message txn.OpenSession }

// ID returns the client and the number with which it opens the session.
func (c *OpenSession) ID() txn.ID { return txn.ID{Client: c.Message.Client, Seq: c.Message.First} }

func (c *OpenSession) check(*Decoder) *txn.Refusal {
	if m := &c.Message; m.Credential != 0 && m.Client != txn.ClientOf(m.Credential, m.Salt) {
		return Malformed("the client ID %016x does not belong to credential %v", uint64(m.Client), m.Credential)
	}
	return checkClient(c.ID())
}

// revocation returns the denial for a credential that is revoked, or "".
func (c *OpenSession) revocation(r *Reader) string {
	if user := r.users.Get(c.Message.Credential); user != nil && user.Revoked {
		return user.Denial("begin a transaction")
	}
	return ""
}

func (c *OpenSession) known(r *Reader) (Result, bool) {
	s := r.sessions[c.Message.Client]
	if s == nil || !s.open() || s.first != c.Message.First || s.credential != c.Message.Credential {
		return Result{}, false
	}
	return s.opened(), true
}

// opened is the result of opening a session.
func (s *session) opened() Result { return Result{Session: s.op, DeletesOnly: s.deletesOnly} }

// Clients open their sessions with ever higher numbers. So a lower number than the last one is a
// late copy, and its session is closed.
func (c *OpenSession) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if r, ok := c.known(&s.Reader); ok {
		return r
	}
	m := &c.Message
	if why := c.revocation(&s.Reader); why != "" {
		return Result{Denial: why}
	}
	if s.users.Get(m.Credential) == nil || s.foreign(m.Client, m.Credential) {
		return Result{Status: txn.StatusExpired}
	}
	old := s.sessions[m.Client]
	if old != nil && m.First <= old.first {
		return Result{Status: txn.StatusExpired}
	}
	quota, ok := s.quotaFor(old, m)
	if !ok {
		return Result{Status: txn.StatusFull}
	}
	open := old
	if open == nil {
		open = &session{client: m.Client, credential: m.Credential}
		s.setSession(open)
	} else {
		s.digest -= open.digest()
		s.uncount(open)
	}
	s.count(open, quota)
	open.first, open.op, open.lastUsed = m.First, at.Op, s.sessionTime()
	open.lowWater = max(open.lowWater, m.First)
	s.digest += open.digest()
	s.prune(open)
	return open.opened()
}
