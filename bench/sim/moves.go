package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
)

// moves watches the owners of all slots, and checks them. It knows more than any node.
type moves struct {
	c      *cluster
	shards []*owner
	// ambush, if set, is called after each iteration of a leader.
	ambush func(wire.ShardID)
}

// owner is the latest state that a leader of a shard has served with. Deposed leaders are left to
// the checkers of the history.
type owner struct {
	move.Ownership
	leader  *hosted // nil until the shard serves
	applied wire.Op
	view    wire.View
	holding bool
	// last are the slots that no other shard has owned since, and ever all that it has had.
	last, ever slots.Set
	// gave is its last move with a Release, and gaveAt the time of that.
	gave   move.Outgoing
	gaveAt wire.Time
}

func (m *moves) addShard() {
	own := slots.AtBootstrap(m.c.topology.Map, wire.ShardID(len(m.shards)))
	m.shards = append(m.shards, &owner{Ownership: move.Ownership{Slots: own}, last: own, ever: own})
}

// ownedAt reports whether a shard knows that it has owned a key at a time.
func ownedAt(state *participant.Reader, key []byte, at txn.Timestamp) bool {
	o := state.Ownership()
	return at > o.Forgotten && o.At(at).HasKey(key)
}

// inspect follows a shard through its moves, after an iteration of one of its replicas.
func (m *moves) inspect(s *hosted) {
	o, state := m.shards[s.shard], s.engine.Participant()
	if state.Applied() < o.applied {
		return
	}
	now := s.engine.Core().State()
	if now.Role.Serving && now.LastNormal >= o.view {
		o.leader, o.view = s, now.LastNormal
	} else if !now.Role.Serving && !s.seen.Role.Serving { // else it has served in this iteration
		return
	}
	if state.Applied() > o.applied {
		was := o.Ownership
		if o.applied, o.Ownership = state.Applied(), *state.Ownership(); o.Generation < state.Generation() {
			o.Ownership = move.Ownership{} // it has to find out what it owns
		}
		m.countAttempts(o, &was)
		if !o.Slots.Equal(was.Slots) {
			m.gain(s, o.Slots.Minus(was.Slots))
		}
	}
	o.holding = o.Out.Number != 0 && o.Out.Released == 0 && s.engine.Slots().Step == slots.Holding
	if m.ambush != nil {
		m.ambush(s.shard)
	}
}

// countAttempts records what has become of the move of a source.
func (m *moves) countAttempts(o *owner, was *move.Ownership) {
	count := m.c.situations
	if o.Out.Released != 0 && o.Out.Released != o.gave.Released {
		o.gave, o.gaveAt = o.Out, m.c.w.now
	}
	switch same := o.Out.Number == was.Out.Number; {
	case o.Out.Attempt == was.Out.Attempt:
	case same && was.Out.Released != 0:
		count[copyAfterRelease]++
	case same:
		count[copyAgain]++
	case was.Out.Number != 0 && was.Out.Slots.Overlaps(o.Slots):
		count[moveCancelled]++
	}
	if o.In.Attempt > was.In.Attempt && o.Out.Number != 0 {
		count[slotsBothWays]++
	}
}

// gain checks that no other shard owns the slots that the shard of a leader has got.
func (m *moves) gain(s *hosted, gained slots.Set) {
	o := m.shards[s.shard]
	for g, other := range m.shards {
		if other == o || !other.last.Overlaps(gained) {
			continue
		}
		if twice := other.Slots.Intersect(gained); len(twice) > 0 {
			m.c.w.fail("%v: serves the slots %v, and so does shard %d", s, twice, g)
		}
		if other.last = other.last.Minus(gained); other.gave.Target == s.shard && other.gave.Slots.Equal(gained) {
			m.countTaken(s, wire.ShardID(g))
		}
	}
	o.last, o.ever = o.last.Union(gained), o.ever.Union(gained)
}

// countTaken records that the shard of a leader has taken the last move of a source.
func (m *moves) countTaken(s *hosted, source wire.ShardID) {
	c, from := m.c, m.shards[source]
	if c.situations[slotsTaken]++; m.shards[s.shard].ever.Overlaps(from.gave.Slots) {
		c.situations[slotsReturned]++
	}
	if c.changes.phase(source) != unchanging || c.changes.phase(s.shard) != unchanging {
		c.situations[moveInChange]++
	}
	for key := range s.engine.Participant().Store().Ascend([]byte(expiringPrefix), []byte{expiringPrefix[0] + 1}, mvcc.Newest) {
		if from.gave.Slots.HasKey(key) {
			c.situations[expiringMoved]++
		}
	}
	if c.access != nil {
		c.access.admin.inherit(s.shard, source, from.gaveAt)
	}
}

// step returns the step and the target of the move of a source. The step is empty without a move.
func (m *moves) step(source wire.ShardID) (moveStep, wire.ShardID) {
	switch o := m.shards[source]; {
	case o.Out.Number == 0 && o.Foreign.Overlaps(o.gave.Slots):
		return stepPurging, o.gave.Target
	case o.Out.Number == 0:
		return "", 0
	case o.holding:
		return stepHolding, o.Out.Target
	case o.Out.Released == 0:
		return stepCopying, o.Out.Target
	case m.shards[o.Out.Target].Peer(source).Taken < o.Out.Number:
		return stepReleased, o.Out.Target
	default:
		return stepTaken, o.Out.Target
	}
}

// rolesOf returns the parts that a shard has in moves now.
func (m *moves) rolesOf(g wire.ShardID) (roles []role) {
	for source := range wire.ShardID(len(m.shards)) {
		switch step, target := m.step(source); {
		case step == "":
		case g == source:
			roles = append(roles, role{asSource, step})
		case g == target && m.shards[g].leader != nil:
			roles = append(roles, role{asTarget, step})
		}
	}
	return roles
}

// await draws a role, and calls then shortly after a shard has got it. The steps are too short for
// faults that come at random times. Most is at stake between Release and Finish.
func (m *moves) await(then func(wire.ShardID)) {
	w, steps := m.c.w, append([]moveStep{stepReleased, stepTaken}, moveSteps...)
	wanted := role{[]string{asSource, asTarget}[w.rand.Intn(2)], steps[w.rand.Intn(len(steps))]}
	m.ambush = func(g wire.ShardID) {
		if slices.Contains(m.rolesOf(g), wanted) {
			m.ambush = nil
			w.after([]wire.Duration{0, w.between(0, wire.Millisecond), w.between(0, 5*wire.Millisecond)}[w.rand.Intn(3)], func() { then(g) })
		}
	}
}

// countKill counts the situations in which a replica is killed.
func (m *moves) countKill(s *hosted) {
	for _, r := range m.rolesOf(s.shard) {
		if m.shards[s.shard].leader == s && s.seen.Role.Serving {
			m.c.situations[r.leaderDies()]++
		}
	}
}

// countPowerCut counts the situations in which a majority of a shard loses power.
func (m *moves) countPowerCut(g wire.ShardID) {
	for _, r := range m.rolesOf(g) {
		m.c.situations[r.losesPower()]++
	}
}

// atStake returns the slots whose keys may be lost with a shard, and those of them that no move can
// bring back.
func (m *moves) atStake(lost wire.ShardID) (exposed, only slots.Set) {
	exposed, only = slots.All(), m.shards[lost].Slots
	for _, o := range m.shards {
		if only = only.Minus(o.Out.Slots); o == m.shards[lost] {
			continue
		}
		if exposed = exposed.Minus(o.Slots); o.Out.Target != lost {
			exposed = exposed.Minus(o.Out.Slots.Intersect(o.last))
		}
	}
	return exposed, only
}

// checkRemoval checks the replica of a removed shard that is about to be deleted.
func (m *moves) checkRemoval(s *hosted) {
	if o := m.shards[s.shard]; len(o.last) > 0 {
		m.c.w.fail("%v: is deleted, and no other shard has taken the slots %v", s, o.last)
	}
	if len(m.c.shards[s.shard]) == 1 {
		m.c.situations[shardRemoved]++
	}
}

// unrest says why the plan of slots is not carried out, or returns "". It takes any node's plan,
// because [changes.unrest] waits until all have the same one.
func (m *moves) unrest() string {
	if !m.c.plan.Moves {
		return ""
	}
	owned := 0
	for g, o := range m.shards {
		switch owned += o.Slots.Count(); {
		case m.c.removed(wire.ShardID(g)) && len(m.c.shards[g]) == 0:
		case o.Out.Number != 0 || o.In.Attempt != 0 || len(o.Foreign) > 0:
			return "a move has not ended"
		case g > 0 && len(o.Slots) == 0:
			return "a shard without slots is not gone"
		}
	}
	if owned != slots.All().Count() {
		return "some slots have no owner"
	}
	for _, h := range m.c.hosts {
		if !h.answers() {
			continue
		}
		for g := range h.node.stored.Plan.Slots {
			if len(h.node.stored.Awaited(wire.ShardID(g))) > 0 {
				return "the slots are not those of the plan"
			}
		}
		for g, o := range m.shards {
			if entry := h.node.stored.SlotsOf(wire.ShardID(g)); !entry.Removed && (entry.Version != o.Version || !entry.Slots.Equal(o.Slots)) {
				return fmt.Sprintf("%s does not know the slots of shard %d", h.name, g)
			}
		}
	}
	return ""
}

// judge checks that no replica of a cluster at rest has a key of another shard.
func (m *moves) judge() error {
	for _, s := range running(m.c.shards...) {
		for key := range s.engine.Participant().Store().Ascend(nil, nil, mvcc.Newest) {
			if g := m.c.shardOf(key); g != s.shard {
				return fmt.Errorf("%v still has the key %q of %v", s, key, g)
			}
		}
	}
	return nil
}

// describe lists the slots and the moves of a shard, for the report of a failure.
func (m *moves) describe(g wire.ShardID) string {
	o, entries := m.shards[g], &m.c.changes.entries
	if o.leader == nil {
		return ""
	}
	text := fmt.Sprintf("\n    owns %v at %d, wanted %v, foreign %v, out %v, in %v, published %v",
		o.Slots, o.Version, entries.WantedSlots(g), o.Foreign, o.Out, o.In, entries.SlotsOf(g))
	if o.leader.engine != nil {
		text += fmt.Sprintf(", waits %q", o.leader.engine.Slots().Waits)
	}
	return text
}
