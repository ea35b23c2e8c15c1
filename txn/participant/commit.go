package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Commit applies a prepared transaction that every participant has voted for. The commit timestamp
// is the time of the latest vote. The shard's clock follows it, so that later commits have later
// times.
//
// Without a record Commit applies nothing. The shard does not know the writes of a transaction that
// was never prepared here. To report them as applied would lose them.
type Commit struct{ Message twopc.Commit }

func decodeCommit(d *Decoder, body []byte, _ commandHash) (Command, error) {
	c := d.pool.commits.get()
	return c, twopc.CommitBody.Decode(body, &c.Message)
}

// ID returns the ID of the transaction.
func (c *Commit) ID() txn.ID { return c.Message.ID }

func (c *Commit) check(*Decoder) *txn.Refusal { return checkClient(c.Message.ID) }

// provenFor reports whether the command shows the commit secret of the transaction.
func (c *Commit) provenFor(r *record) bool {
	return r.secrets != nil && c.Message.Secret.Hash() == r.secrets.Commit
}

func (c *Commit) known(r *Reader) (Result, bool) {
	if r.foreign(c.Message.ID.Client, c.Message.Credential) {
		return Result{Status: txn.StatusNone}, true
	}
	rec := r.find(c.Message.ID)
	switch {
	case rec == nil, rec.status == txn.StatusYes:
		return Result{}, false
	case rec.conditional():
		return Result{}, false // the transaction may be prepared later, and commit
	case rec.status != txn.StatusCommitted && c.provenFor(rec):
		return Result{}, false // the coordinator contradicts the first outcome: apply raises an alarm
	}
	return rec.result(), true
}

func (c *Commit) apply(s *State, at txn.Position, _ txn.Timestamp) Result {
	if r, ok := c.known(&s.Reader); ok {
		return r
	}
	m := &c.Message
	r := s.find(m.ID)
	switch {
	case r == nil && s.isTooLate(m.ID):
		return Result{Status: txn.StatusNone}
	case r == nil && s.inherited(m.ID.Client):
		return Result{Status: txn.StatusLost} // it was prepared in the lost end of the log
	case r == nil:
		return Result{Objection: "a commit of a transaction that was never prepared here"}
	case r.conditional():
		return r.result()
	case !c.provenFor(r):
		return Result{Objection: wrongSecret}
	case r.standing == twopc.Withdrawn:
		return s.alarm(r, "a commit of a transaction that was withdrawn")
	case r.frozen && r.status == txn.StatusYes:
		return r.result() // the other participants decide
	case r.frozen && r.status == txn.StatusAborted:
		return Result{Status: txn.StatusLost} // transaction recovery has aborted it, whatever the votes were
	case r.status != txn.StatusYes:
		return s.alarm(r, "a commit of a transaction that this shard voted down")
	case m.Time > max(s.clock, s.Reach(s.proposed)):
		return r.result() // the leader could not check the time before the prepare was applied; transaction recovery settles it
	}
	return s.commit(r, max(m.Time, r.time), at)
}

// commit applies the writes of a prepared transaction.
func (s *State) commit(r *record, time txn.Timestamp, at txn.Position) Result {
	s.clock = max(s.clock, time)
	s.write(r.prepare.Work.Writes, r.prepare.Parts, len(r.sums), at, r.time, txn.StampOf(r.id, time), false)
	s.rememberCommit(r, time)
	return s.finish(r, txn.StatusCommitted, time)
}

// finish releases the locks of a prepared transaction and records its outcome.
func (s *State) finish(r *record, outcome txn.Status, time txn.Timestamp) Result {
	work := s.locks.Unlock(r.id)
	s.putPrepared(r.prepare)
	s.recordOutcome(r, outcome, time)
	return Result{Status: outcome, Time: time, Sums: r.sums, Released: work}
}

// wrongSecret is the objection to an outcome that does not show the transaction's secret.
const wrongSecret = "wrong secret: only the coordinator of a transaction can end it"

// alarm counts an outcome that contradicts the log. It changes nothing else.
func (s *State) alarm(r *record, why string) Result {
	s.alarms++
	result := r.result()
	result.Objection = why
	return result
}

// Alarms returns [Stats.Alarms] alone, which is cheaper.
func (r *Reader) Alarms() uint64 { return r.alarms }
