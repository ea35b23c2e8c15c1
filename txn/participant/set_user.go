package participant

import (
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/txn"
)

// setUser stores user records. No command removes one, and neither does a [Rollback]. So a
// credential that has opened a session has a record.
type setUser struct {
	message perm.SetUser
	records []perm.Record
}

func (c *setUser) ID() txn.ID { return txn.ID{Seq: c.message.Nonce} }

func (c *setUser) check(*Decoder) *txn.Refusal {
	if n := len(c.message.Records); n > perm.MaxSetUser {
		return RefusalOf(&txn.LimitError{What: "a command", Unit: "user records", Size: n, Limit: perm.MaxSetUser})
	}
	for i := range c.message.Records {
		r := c.message.Records[i].Record()
		if err := r.Check(); err != nil {
			return Malformed("%v", err)
		}
		c.records = append(c.records, r)
	}
	return nil
}

// A retransmitted command succeeds even if its first copy has taken the sender's permissions away.
// Only a sender that knows the keys in the records can learn that they are stored.
func (c *setUser) known(r *Reader) (Result, bool) {
	differs := func(u perm.Record) bool {
		stored := r.users.Get(u.ID)
		return u.Supersedes(stored) || stored.Supersedes(&u)
	}
	return Result{Status: txn.StatusCommitted}, !slices.ContainsFunc(c.records, differs)
}

func (c *setUser) denial(r *Reader) string {
	if user := r.users.Get(c.message.Credential); !user.IsAdmin() {
		return user.Denial("change users")
	}
	return ""
}

func (c *setUser) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if r, ok := c.known(&s.Reader); ok {
		return r
	}
	if why := c.denial(&s.Reader); why != "" {
		return Result{Denial: why}
	}
	var err error
	if s.users, err = s.users.Admit(c.records...); err != nil {
		return Result{Status: txn.StatusFull}
	}
	return Result{Status: txn.StatusCommitted}
}
