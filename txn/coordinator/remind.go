package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// remind looks after the transactions that wait for votes. It withdraws those with a participant
// that is late. For the others it shows that this coordinator is alive.
func (c *Coordinator) remind(now wire.Time) {
	if c.remindAt == 0 || now < c.remindAt {
		return
	}
	c.remindAt = 0
	c.votingAside = slices.DeleteFunc(c.votingAside, func(t *transaction) bool { return t.stage != stageVoting })
	for _, t := range c.votingAside {
		t.supervise(now, c)
	}
	for _, t := range c.launched.all() {
		if t.stage != stageVoting || len(t.participants) == 1 {
			continue
		}
		t.supervise(now, c)
		if age := now.Sub(t.begun); t.stage == stageVoting && age >= times.SignOfLife/2 && age <= times.RemindFor {
			t.showLife(now, c)
		}
	}
}

// supervise withdraws a transaction if it is late, and otherwise plans the next look at it.
func (t *transaction) supervise(now wire.Time, c *Coordinator) {
	lateAt := t.withdrawIfLate(now, c)
	if t.stage != stageVoting || !t.canWithdraw() && now.Sub(t.begun) > times.RemindFor {
		return
	}
	if c.remindAt == 0 {
		c.remindAt = now.Add(times.SignOfLife + c.Congestion())
	}
	if lateAt != 0 { // those that are late at about the same time are withdrawn together
		c.remindAt = min(c.remindAt, max(lateAt, now.Add(times.SignOfLife/4)))
	}
}

// showLife sends one message to each shard that may hold locks of the transaction. A shard that has
// voted yes gets a Resolve, which changes nothing there.
//
// The votes of a far client come too late for that. Transaction recovery would begin meanwhile, and
// make the last participant refuse. So until then the shards get copies of their Prepares.
func (t *transaction) showLife(now wire.Time, c *Coordinator) {
	for i := range t.participants {
		p := &t.participants[i]
		switch shard := p.shard; {
		case shard.remindedAt == now:
		case p.vote == voteYes || p.provisional:
			shard.remindedAt = now
			c.sender.TellLeader(shard.route, wire.KindResolve, c.appendResolve(nil, p))
		case t.last != nil && p != t.last && p.request != nil && p.request.Kind == wire.KindPrepare && len(p.request.Body) <= maxPooledBody:
			shard.remindedAt = now
			c.sender.Copy(&p.request.Request)
		}
	}
}
