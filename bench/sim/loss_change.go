package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// entryPatience is for how long an operator lets a change wait for members that do not enter.
const entryPatience = 2 * wire.Second

// replan publishes plans until one changes the members of a shard, or of any with nil. It returns
// when that change is in a random phase, or after some time.
func (s *simulation) replan(only *wire.ShardID) {
	ch, reached := s.c.changes, false
	ch.await(ch.anyPhase(), only, func(wire.ShardID) { reached = true })
	s.planUntil(&reached, planFaults[:3], 6, 5*lossRetry)
	ch.ambush = nil
}

// planUntil publishes some plans at most, and gives each some time to reach a step.
func (s *simulation) planUntil(reached *bool, mix []fault, plans int, each wire.Duration) {
	for ; plans > 0 && !*reached; plans-- {
		for range 10 {
			if s.nemesis.injectOne(mix) {
				break
			}
		}
		s.w.after(each, func() {})
		s.w.run(s.w.now.Add(each), func() bool { return *reached })
	}
}

// loseInChange lets the shard lose its state during a change of members or a move, and the operator
// decide.
func (l *loss) loseInChange() error {
	c, g := l.c, l.shard
	l.w.run(wire.Time(lossAfter), func() bool { return false })
	l.nemesis.over, c.changes.faults, c.changes.ambush = true, false, nil
	for _, h := range c.hosts {
		h.dead = false
		c.start(h)
	}
	l.w.run(l.w.now.Add(l.healing()), func() bool {
		return !slices.ContainsFunc(c.hosts, func(h *host) bool { return h.name != "" && (!h.answers() || c.twinned(h.name) || h.lostAsMember()) })
	})
	if l.w.chance(0.3) && len(c.shards[g]) > 0 { // one replica misses the change
		c.target = c.shards[g][l.w.rand.Intn(len(c.shards[g]))].host
		if undo := l.nemesis.pause(); undo != nil {
			defer undo()
			l.w.after(l.w.between(0, 2*wire.Second), undo)
		}
		c.target = nil
	}
	if c.plan.Changes {
		l.replan(&g)
	}
	if c.plan.Moves {
		g = l.reshard()
		l.shard = g
	}
	roles := c.moves.rolesOf(g)
	during := c.changes.phase(g) != unchanging
	l.loseReplicas()
	c.accepting = true
	if err := l.recover(); err != nil {
		return err
	}
	for _, r := range roles {
		if c.decided[g] > 0 {
			c.situations[r.lost()]++
		}
	}
	if during && c.epochs[g] == c.decided[g] && c.decided[g] > 0 {
		c.situations[changeAccepted]++
	} else if during {
		c.situations[changeOutlived]++
	}
	return nil
}

// lostAsMember reports whether a member on the host has not recovered its state.
func (h *host) lostAsMember() bool {
	return slices.ContainsFunc(h.seats, func(s *hosted) bool {
		return s.lost && slices.Contains(s.c.shardIDs(), s.shard) && slices.Contains(s.c.members(s.shard), h.name)
	})
}

// loseReplicas removes the state of all replicas of the shard but a few of its latest members, and
// in half of the runs their promises, too. The shard must keep what the others have applied.
func (l *loss) loseReplicas() {
	c, g := l.c, l.shard
	l.noteLoss()
	members, spared, promises := slices.Clone(c.members(g)), 0, l.w.chance(0.5)
	if l.w.chance(0.7) {
		spared = 1 + l.w.rand.Intn(wire.MaxFailures(len(members)))
	}
	l.w.rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	for _, s := range c.shards[g] {
		if slices.Contains(members[:spared], s.host.name) {
			l.survivors, l.torn = l.survivors+1, true
			continue
		}
		s.journal.lose()
		s.forget()
		s.kill()
		if s.lost, s.sealed = true, nil; promises {
			s.disk, s.wiped = disk{}, true
		}
		if s.host.node != nil && s.host.node.stored != nil {
			s.host.node.workIn(l.w.between(0, 200*wire.Millisecond))
		}
	}
	c.copies[g] = c.bestCopy(g)
}

// recover does what `anode recover` does, until a majority of the shard serves.
func (l *loss) recover() (err error) {
	c, g, waited := l.c, l.shard, wire.Duration(0)
	for end := l.w.now.Add(3 * l.plan().allow(acceptWithin)); l.w.now < end && l.w.failed == nil; {
		l.w.after(lossRetry, func() {})
		l.w.run(l.w.now.Add(lossRetry), func() bool { return false })
		if l.serves() && !c.majority(g, c.members(g), func(s *hosted) bool { return s.lost }) {
			delete(c.copies, g)
			return nil
		}
		shard := slices.DeleteFunc(running(c.shards[g]), func(s *hosted) bool { return s.host.paused })
		for _, i := range l.w.rand.Perm(len(shard)) {
			if s := shard[i]; s.saysLost() {
				if err = c.acceptAt(s); err == nil {
					break
				}
			}
		}
		i := slices.IndexFunc(shard, func(s *hosted) bool { return s.engine.Change().Waits == paxos.WaitsForEntry })
		if waited += lossRetry; i < 0 {
			waited = 0
		} else if waited >= entryPatience && shard[i].engine.PublishMembers() {
			c.changes.shards[g].forced, waited = shard[i].engine.State().Epoch, 0
			c.situations[changeForced]++
			shard[i].plan(0)
		}
	}
	return l.failed(fmt.Sprint("the group does not serve again; the last refusal: ", err))
}

// acceptAt accepts the loss at one replica.
func (c *cluster) acceptAt(s *hosted) error {
	next, _ := s.engine.State().Epoch.Next()
	if err := s.engine.AcceptLoss(s.host.clock.read(c.w.now)); err != nil {
		return err
	}
	c.decided[s.shard] = max(c.decided[s.shard], first(next), first(s.engine.State().Epoch))
	s.plan(0)
	return nil
}
