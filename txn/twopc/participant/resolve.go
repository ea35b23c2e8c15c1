package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Resolve reports what became of a transaction. If the shard has no record of it, Resolve records a
// refusal, so that the transaction will never be prepared here.
type Resolve struct{ Message twopc.Resolve }

// ID returns the ID of the transaction.
func (c *Resolve) ID() txn.ID { return c.Message.ID }

func (c *Resolve) check(*Decoder) *txn.Refusal { return checkClient(c.Message.ID) }

func (c *Resolve) known(r *Reader) (Result, bool) {
	rec := r.find(c.Message.ID)
	if rec == nil || rec.conditional() || c.Message.Freeze && rec.status == txn.StatusYes && !rec.frozen {
		return Result{}, false
	}
	return rec.result(), true
}

func (c *Resolve) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	m := &c.Message
	if r := s.find(m.ID); r != nil && !r.conditional() {
		if m.Freeze && r.status == txn.StatusYes {
			s.freeze(r)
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
