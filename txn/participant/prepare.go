package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Prepare validates one shard's part of a transaction, locks it, and votes. The record holds the
// vote from then on.
type Prepare struct {
	Message twopc.Prepare
	hash    commandHash
	lists   txn.Work // the empty lists of the pool, see pool.go
}

func decodePrepare(d *Decoder, body []byte, hash commandHash) (Command, error) {
	c := d.pool.prepares.get()
	c.hash = hash
	return c, twopc.PrepareBody.DecodeShared(body, &c.Message)
}

// ID returns the ID of the transaction.
func (c *Prepare) ID() txn.ID { return c.Message.ID }

// Work returns what the transaction does at this shard.
func (c *Prepare) Work() *txn.Work { return &c.Message.Work }

// LowWater returns the client's low-water mark.
func (c *Prepare) LowWater() uint64 { return c.Message.LowWater }

// DeletesOnly reports whether the transaction does nothing here. Locks for deletes would need
// memory that is not reserved.
func (c *Prepare) DeletesOnly() bool { return c.Message.Work.Empty() }

func (c *Prepare) check(d *Decoder) *txn.Refusal {
	if bad := checkClient(c.Message.ID); bad != nil {
		return bad
	}
	if bad := d.checkMembers(c.Message.Members); bad != nil {
		return bad
	}
	return d.checkTransaction(c, c.Message.Parts)
}

func (c *Prepare) known(r *Reader) (Result, bool) {
	if r.foreign(c.Message.ID.Client, c.Message.Credential) {
		return Result{Status: txn.StatusExpired}, true
	}
	return r.repeated(c.Message.ID, c.hash, &c.Message.Secrets)
}

func (c *Prepare) apply(s *State, at txn.Position, time txn.Timestamp) Result {
	if c.Message.Last != 0 && !meaning(s.level).lacksHotKeys() {
		return c.applyLast(s, at, time)
	}
	return c.vote(s)
}

func (c *Prepare) vote(s *State) Result {
	if r, ok := c.known(&s.Reader); ok {
		if r.Status == txn.StatusRefused {
			s.counts.RefusedLate++
			s.noteRefused(c, memberOf(c.Message.Members, s.shard).Session)
		}
		return r
	}
	m := &c.Message
	own := memberOf(m.Members, s.shard)
	switch {
	case own.Generation < s.generation:
		return Result{Status: txn.StatusLost} // it may have been prepared in a generation whose end is lost
	case own.Generation > s.generation:
		return Result{Status: txn.StatusExpired}
	}
	open, why := s.admit(c, own.Session)
	if open == nil {
		return Result{Status: why}
	}
	secrets := m.Secrets // a copy, because the record outlives the Prepare
	r := s.pool.getRecord()
	r.id, r.hash, r.status, r.secrets = m.ID, c.hash.forRecord(&s.Reader), txn.StatusNo, &secrets
	if e, ok := s.validate(c, &m.Work, m.Parts, r); ok {
		time := s.follow(m.After)
		// The results of operations stay right, because the locks keep the keys as they are.
		p := s.getPrepared(m, e.writes)
		r.status, r.time, r.sums, r.prepare, r.members = txn.StatusYes, time, e.sums, p, p.Members
		if m.Withdrawal != (twopc.SecretHash{}) && !meaning(s.level).bindsAllVotes() {
			r.standing, p.Withdrawal = twopc.Withdrawable, m.Withdrawal
		}
		s.locks.Lock(m.ID, &p.Work)
		s.noteTimestamp(&m.Work)
	}
	s.addRecord(open, r)
	result := r.result()
	result.Voted = true
	return result
}
