package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Abort drops a prepared transaction because another participant has voted no, refused or
// withdrawn. It also ends a binding vote. If there is no record yet, Abort makes sure that the
// transaction with this secret will never be prepared.
type Abort struct {
	Message twopc.Abort
	hash    commandHash
}

func decodeAbort(_ *Decoder, body []byte, hash commandHash) (Command, error) {
	c := &Abort{hash: hash}
	return c, twopc.AbortBody.Decode(body, &c.Message)
}

// ID returns the ID of the transaction.
func (c *Abort) ID() txn.ID { return c.Message.ID }

func (c *Abort) check(*Decoder) *txn.Refusal { return checkClient(c.Message.ID) }

// provenFor reports whether the command shows the abort secret of the transaction.
func (c *Abort) provenFor(r *record) bool {
	return r.secrets != nil && c.Message.Secret.Hash() == r.secrets.Abort
}

func (c *Abort) known(r *Reader) (Result, bool) {
	if r.foreign(c.Message.ID.Client, c.Message.Credential) {
		return Result{Status: txn.StatusNone}, true
	}
	rec := r.find(c.Message.ID)
	switch {
	case rec == nil, rec.status == txn.StatusYes:
		return Result{}, false
	case rec.conditional() && !c.provenFor(rec):
		return Result{}, false // the transaction may be prepared later, and commit
	case rec.status != txn.StatusCommitted:
		return Result{Status: txn.StatusAborted}, true
	case c.provenFor(rec):
		return Result{}, false // the coordinator contradicts the first outcome: apply raises an alarm
	}
	return rec.result(), true
}

func (c *Abort) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if r, ok := c.known(&s.Reader); ok {
		return r
	}
	m := &c.Message
	r := s.find(m.ID)
	switch {
	case r == nil:
		secrets := &twopc.SecretHashes{Abort: m.Secret.Hash()}
		return s.refuse(&record{id: m.ID, hash: c.hash.forRecord(&s.Reader), secrets: secrets})
	case r.conditional():
		return Result{Status: txn.StatusAborted} // it holds no locks here
	case !c.provenFor(r):
		return Result{Objection: wrongSecret}
	case r.status == txn.StatusCommitted:
		return s.alarm(r, "an abort of a transaction that committed")
	case m.Because == s.shard || memberOf(r.prepare.Members, m.Because) == nil:
		return s.alarm(r, "an abort because of a shard that cannot have voted no")
	}
	return s.finish(r, txn.StatusAborted, 0)
}
