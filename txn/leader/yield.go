package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// logRefusal makes the log refuse a transaction that is proposed next.
func (l *Leader) logRefusal(c participant.Command) {
	m := twopc.Resolve{ID: c.ID(), Credential: participant.CredentialOf(c)}
	switch c := c.(type) {
	case *participant.Submit:
		m.Session = c.Message.Session
	case *participant.Prepare:
		own := slices.IndexFunc(c.Message.Members, func(m twopc.Member) bool { return m.Shard == l.state.Shard() })
		m.Session = c.Message.Members[own].Session
	}
	if m.Session != 0 { // otherwise it would be the question of another client
		l.proposeOwn(wire.KindResolve, twopc.ResolveBody.Append(nil, &m))
	}
}

// explain adds to the answer for a failed transaction what only the leader knows.
func (r *request) explain(m *txn.TxnReply) {
	if m.Status == txn.StatusRefused {
		m.Key = r.order.BarredAt
	}
	m.Blocked = r.order.Blocked && (m.Status == txn.StatusRefused || m.Status == txn.StatusNo && m.Failure == 0)
}
