package paxos

import "github.com/anodekv/anode/paxos/times"

// Patience. A replica is silent while it decodes, saves or applies a command, and a large one can
// take longer than the election timeout. So the leader announces such work before it begins. Its
// heartbeats say by how much all members lengthen their timeouts. The price is that a leader that
// crashes meanwhile is missed that much later.

// patience is by how much timeouts are longer. A follower has that of the last heartbeat.
type patience struct {
	extra Duration
	// until is when a leader may lower it. Followers apply a command later than their leader.
	until Time
}

func (p *patience) learn(extra Duration) { p.extra = min(max(extra, 0), times.MaxPatience) }

func (p *patience) keep(now Time) { p.until = now.Add(p.extra) }

// Expect tells a leader for how long its present work may keep a member silent; 0 if it has no
// large work. It reports whether that is longer than the followers know. The next Ready has a
// heartbeat then, which should leave before the work begins.
func (c *Core) Expect(now Time, silence Duration) (announced bool) {
	p := &c.presence.strain.patience
	before := p.extra
	if !c.leads() || c.lead.silent || c.ended {
		return false
	}
	if silence >= before || now >= p.until && !c.awaitsFollower(now) {
		p.learn(silence)
		p.keep(now)
	}
	c.followers.setPatience(p.extra)
	if p.extra <= before {
		return false
	}
	c.agenda.open()
	c.now = now
	c.sendHeartbeat()
	return true
}

// awaitsFollower reports whether only the patience lets a follower count as present.
func (c *Core) awaitsFollower(now Time) bool {
	return !c.members.allOthers(func(r ReplicaID) bool { return c.followers.reachable(now, r) || !c.present(r) })
}

func (t *tracker) setPatience(extra Duration) { t.patience = extra }

// allowFor gives a follower a part of the patience before large entries are sent again. A copy
// would only keep it busy for longer.
func (t *tracker) allowFor(now Time, p *progress, bytes int) {
	const share = 4
	if t.patience > 0 && bytes > 2*expectedBytes {
		p.arriveBy = max(p.arriveBy, now.Add(t.patience/share))
	}
}
