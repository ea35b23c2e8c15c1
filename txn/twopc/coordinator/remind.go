package coordinator

import (
	"github.com/anodekv/anode/paxos/wire"
)

const (
	// remindEvery is about a third of the time after which a participant takes a silent coordinator
	// for dead.
	remindEvery = 80 * wire.Millisecond
	// remindFor is the longest time for which participants leave a transaction to its coordinator.
	// Later reminders would only make it write to its disks.
	remindFor = 20 * wire.Second
)

// remind shows that this coordinator is alive to the groups that have voted yes for a transaction
// that still waits for other votes. Each group gets one Resolve, which changes nothing where there
// is a vote.
func (c *Coordinator) remind(now wire.Time) {
	if c.remindAt == 0 || now < c.remindAt {
		return
	}
	c.remindAt = 0
	for _, t := range c.launched.all() {
		if t.stage != stageVoting || len(t.participants) == 1 {
			continue
		}
		if now.Sub(t.begun) > remindFor {
			continue
		}
		c.remindAt = now.Add(remindEvery + c.Congestion())
		for i := range t.participants {
			p := &t.participants[i]
			if g := p.group; (p.vote == voteYes || p.provisional) && now.Sub(t.begun) >= remindEvery/2 && g.remindedAt != now {
				g.remindedAt = now
				c.sender.TellLeader(g.route, wire.KindResolve, c.appendResolve(nil, p))
			}
		}
	}
}
