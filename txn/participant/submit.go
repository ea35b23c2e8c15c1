package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Submit validates and applies a transaction of one shard in one step.
type Submit struct {
	Message txn.Submit
	hash    commandHash
	lists   txn.Work // the empty lists of the pool, see pool.go
}

func decodeSubmit(d *Decoder, body []byte, hash commandHash) (Command, error) {
	c := d.pool.submits.get()
	c.hash = hash
	return c, txn.SubmitBody.DecodeShared(body, &c.Message)
}

// ID returns the ID of the transaction.
func (c *Submit) ID() txn.ID { return c.Message.ID }

// Work returns what the transaction does.
func (c *Submit) Work() *txn.Work { return &c.Message.Work }

// LowWater returns the client's low-water mark.
func (c *Submit) LowWater() uint64 { return c.Message.LowWater }

// DeletesOnly reports whether the transaction may use what is reserved for deletes.
func (c *Submit) DeletesOnly() bool { return twopc.DeletesOnly(&c.Message.Work) }

func (c *Submit) check(d *Decoder) *txn.Refusal { return d.checkTransaction(c, c.Message.Parts) }

func (c *Submit) known(r *Reader) (Result, bool) {
	if r.foreign(c.Message.ID.Client, c.Message.Credential) {
		return Result{Status: txn.StatusExpired}, true
	}
	return r.repeated(c.Message.ID, c.hash, nil)
}

func (c *Submit) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if r, ok := c.known(&s.Reader); ok {
		if r.Status == txn.StatusRefused {
			s.noteRefused(c, c.Message.Session)
		}
		return r
	}
	m := &c.Message
	open, why := s.admit(c, m.Session)
	if open == nil {
		return Result{Status: why}
	}
	r := s.pool.getRecord()
	r.id, r.hash, r.status = m.ID, c.hash.forRecord(&s.Reader), txn.StatusNo
	if e, ok := s.validate(c, &m.Work, m.Parts, r); ok {
		time := s.follow(m.After)
		r.status, r.time, r.sums = txn.StatusCommitted, time, e.sums
		s.write(e.writes, s.partsOf(m.Parts, e.writes), len(e.sums), at, time, txn.StampOf(m.ID, time), false)
		s.noteTimestamp(&m.Work)
	}
	s.addRecord(open, r)
	return r.result()
}
