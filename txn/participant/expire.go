package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Expire closes the session of a client that has been silent for too long. It has no effect if the
// session was used meanwhile. Records that other participants may need remain.
type Expire struct {
	logOnly
	Message twopc.Expire
}

// ID returns the client.
func (c *Expire) ID() txn.ID { return txn.ID{Client: c.Message.Client} }

func (c *Expire) check(*Decoder) *txn.Refusal { return checkClient(c.ID()) }

func (c *Expire) apply(s *State, _ txn.Position, _ txn.Timestamp) Result {
	if !s.Idle(&c.Message) {
		return Result{Status: txn.StatusNone}
	}
	s.counts.Expired++
	s.close(s.sessions[c.Message.Client])
	return Result{Status: txn.StatusExpired}
}

// Idle reports whether a session is open and has not been used since the Expire was made.
func (r *Reader) Idle(e *twopc.Expire) bool {
	s := r.sessions[e.Client]
	return s != nil && s.open() && s.op == e.Session && s.lastUsed == e.Used
}

// IdleSessions returns an Expire for each session that has not been used for a time, in no order.
func (r *Reader) IdleSessions(idle txn.Timestamp, to []twopc.Expire) []twopc.Expire {
	return new(IdleSearch).Next(r, len(r.sessions), idle, to)
}

// IdleSearch is [Reader.IdleSessions] in steps. The zero value is at the beginning.
type IdleSearch struct{ next txn.ClientID }

// UnderWay reports whether the search has begun and not ended.
func (q *IdleSearch) UnderWay() bool { return q.next != 0 }

// Next looks at n more sessions, by ascending client. After its end the search begins again.
func (q *IdleSearch) Next(r *Reader, n int, idle txn.Timestamp, to []twopc.Expire) []twopc.Expire {
	for s := range r.sessionOrder.from(q.next) {
		if n == 0 {
			q.next = s.client
			return to
		}
		n--
		if s.open() && r.unusedFor(s) >= idle {
			to = append(to, twopc.Expire{Client: s.client, Session: s.op, Used: s.lastUsed})
		}
	}
	q.next = 0
	return to
}
