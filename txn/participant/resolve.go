package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Resolve reports what became of a transaction. If the shard has no record of it, Resolve records a
// refusal, so that the transaction will never be prepared here. It can also freeze, bind or
// withdraw a yes-vote.
type Resolve struct{ Message twopc.Resolve }

// ID returns the ID of the transaction.
func (c *Resolve) ID() txn.ID { return c.Message.ID }

func (c *Resolve) check(*Decoder) *txn.Refusal { return checkClient(c.Message.ID) }

// denial returns why another client may not ask for the outcome, or "". A record has a key and
// sums, and the question can abort the transaction.
func (c *Resolve) denial(r *Reader) string {
	m := &c.Message
	if m.Session != 0 || !r.foreign(m.ID.Client, m.Credential) {
		return ""
	}
	user, owner := r.users.Get(m.Credential), r.users.Get(r.sessions[m.ID.Client].credential)
	if user.IsAdmin() || user.Valid() && owner != nil && user.Name == owner.Name {
		return ""
	}
	return user.Denial("ask for the outcome of transaction %v", m.ID)
}

// stranger reports whether the transaction names a session of its own credential, while the one
// that is here belongs to another. So the named session is closed, and has no records left.
func (c *Resolve) stranger(r *Reader) bool {
	return c.Message.Session != 0 && r.foreign(c.Message.ID.Client, c.Message.Credential)
}

func (c *Resolve) known(r *Reader) (Result, bool) {
	if c.stranger(r) || c.denial(r) != "" {
		return Result{}, false
	}
	rec := r.find(c.Message.ID)
	if rec == nil || rec.conditional() || c.Message.Freeze && rec.status == txn.StatusYes && !rec.frozen {
		return Result{}, false
	}
	if _, changes := rec.nextStanding(&c.Message); changes {
		return Result{}, false
	}
	return rec.result(), true
}

func (c *Resolve) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	m := &c.Message
	if why := c.denial(&s.Reader); why != "" {
		return Result{Denial: why}
	}
	if c.stranger(&s.Reader) {
		return Result{Status: txn.StatusNone}
	}
	if r := s.find(m.ID); r != nil && !r.conditional() {
		if m.Freeze && r.status == txn.StatusYes {
			s.freeze(r)
		}
		if standing, changes := r.nextStanding(m); changes {
			s.setStanding(r, standing)
		}
		return r.result()
	}
	if m.Session != 0 && m.Session < s.generation.Base() {
		return Result{Status: txn.StatusLost} // it may have been prepared in a generation whose end is lost
	}
	if open := s.sessions[m.ID.Client]; open != nil && m.Session != 0 && m.Session != open.op {
		return Result{Status: txn.StatusNone} // only a session that is closed could have prepared it
	}
	if open := s.sessions[m.ID.Client]; open != nil && m.Session == 0 && open.unused() {
		// Another client asks. A late copy of an OpenSession may have opened this session after the
		// end of the one in which the transaction was committed. A refusal would report it as
		// aborted.
		s.close(open)
	}
	return s.refuse(&record{id: m.ID})
}

// freeze makes a prepared transaction ignore its coordinator from now on. See [twopc.Resolve].
func (s *State) freeze(r *record) {
	s.digest -= r.digest()
	r.frozen = true
	s.digest += r.digest()
}

// refuse records a refusal: the transaction will never be prepared here. It adds no record if that
// is certain already.
func (s *State) refuse(r *record) Result {
	if s.isTooLate(r.id) {
		return Result{Status: txn.StatusNone}
	}
	r.status = txn.StatusRefused
	open := s.sessions[r.id.Client]
	if len(open.records) >= maxRefusing {
		s.close(open) // a closed session refuses this transaction, too
		return Result{Status: txn.StatusNone}
	}
	s.addRecord(open, r)
	return r.result()
}
