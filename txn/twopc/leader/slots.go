package leader

import (
	"cmp"

	"github.com/anodekv/anode/internal/txn/directory"
	"github.com/anodekv/anode/internal/txn/move"
	"github.com/anodekv/anode/internal/txn/recovery"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// Slots. A leader carries out the plan in its node's directory, see docs/design/slots.md. This file
// connects the parts: a source, a target, the purge, and the search for slots after a loss of data.

const (
	// lookEvery is how often a leader compares its slots with the directory, if it is awake anyway
	// or has something to do. Otherwise it wakes for that after idleLook.
	lookEvery = 50 * wire.Millisecond
	idleLook  = wire.Second
	// movePatience is how long each side of a move waits for the other.
	movePatience = 10 * wire.Second

	defaultMoveBytes  = 256 << 20
	defaultBatchBytes = 1 << 20
)

// mover is what a leader does about slots in one term.
type mover struct {
	l       *Leader
	source  source
	target  target
	purger  purger
	reclaim reclaim
	// lookAt is when to look at the directory again. awaited is an op that the disks must reach
	// first.
	lookAt  wire.Time
	awaited wire.Op
	// step is the last command of this leader about slots, other than a Load or a Purge.
	step []byte
	// retireAt is when an empty shard is removed, or 0.
	retireAt wire.Time
}

// reset begins a term. The counts remain.
func (m *mover) reset(l *Leader) {
	*m = mover{l: l, source: source{l: l, counts: m.source.counts}, target: target{l: l}, purger: purger{l: l}, reclaim: reclaim{l: l}}
	if m.enabled() {
		m.reclaim.check(l.cfg.Directory())
	}
}

func (m *mover) enabled() bool { return m.l.role == leading && m.l.cfg.Directory != nil }

// tick does what is due. It runs before each [Ready].
func (m *mover) tick() {
	l := m.l
	if m.awaited != 0 && l.shard.Disk.Covers(m.awaited) {
		m.awaited, m.lookAt = 0, 0
	}
	if l.now < m.lookAt && !m.source.due() || !m.enabled() {
		return
	}
	d := l.cfg.Directory()
	m.reclaim.check(d)
	m.source.hold.tick(l)
	look, moves := l.now >= m.lookAt, l.state.Level() >= twopc.SlotsLevel
	if look {
		m.lookAt = l.now.Add(lookEvery)
		m.publish(d)
		l.carryOut(l.recovery.AnswerForRemoved(l.now, d.Slots.Removed))
	}
	switch {
	case !moves || m.stepping():
	case m.reclaim.doubts:
		m.source.stop()
		m.reclaim.tick(d)
	default:
		if m.source.tick(d); look {
			m.target.tick()
			if !m.stepping() { // a restore can need released keys after the entry with their Finish
				m.purger.tick()
			}
			m.addOrRetire(d)
		}
	}
}

// deadline returns when tick must run next, and false if there is no need.
func (m *mover) deadline() (wire.Time, bool) {
	o, at := m.l.state.Ownership(), m.lookAt
	if o.Out.Number == 0 && len(o.Foreign) == 0 && !m.reclaim.doubts {
		at = at.Add(idleLook)
	}
	for _, t := range [...]wire.Time{m.source.restUntil, m.source.hold.until} {
		if t > m.l.now {
			at = min(at, t)
		}
	}
	return max(at, m.l.now), m.enabled()
}

// wake makes the next tick look at everything.
func (m *mover) wake() { m.lookAt = 0 }

func (m *mover) stepping() bool { return m.l.inFlight.find(m.step) != nil }

// propose logs a command unless the last one is in flight. then, if set, runs when it is applied.
func (m *mover) propose(kind wire.Kind, body []byte, then func()) {
	if m.stepping() {
		return
	}
	m.step = participant.Encode(kind, body)
	m.l.proposeThen(kind, body, false, then)
}

func (m *mover) proposeStep(s move.Step, then func()) {
	m.propose(wire.KindMove, move.StepBody.Append(nil, &s), then)
}

// proposeThen proposes a command of this leader, and calls then when it is applied. harmless means
// that it changes the result of no transaction.
func (l *Leader) proposeThen(kind wire.Kind, body []byte, harmless bool, then func()) {
	if r := l.proposeOwn(kind, body); r != nil {
		r.harmless, r.then = harmless, then
	}
}

// onDisk reports whether no power cut can take an op. If one can, it asks for the disks.
func (m *mover) onDisk(op wire.Op) bool {
	if m.l.shard.Disk.Covers(op) {
		return true
	}
	m.awaited = max(m.awaited, op)
	return false
}

// publish tells the node what its directory lacks.
func (m *mover) publish(d *directory.Directory) {
	l, o := m.l, m.l.state.Ownership()
	if o.Version > d.SlotsOf(l.state.Group()).Version && m.onDisk(o.Version) {
		fact := o.Fact(l.state.Group())
		l.cfg.Publish(func(d *directory.Directory) bool { return d.AddSlots(fact) })
	}
	for _, a := range o.Added {
		if int(a.ID) >= len(d.Shards) && m.onDisk(o.AddedAt) {
			l.cfg.Publish(func(d *directory.Directory) bool { return d.AddAddition(a) })
		}
	}
}

// addOrRetire lets shard 0 add the shards of the plan, and any other one remove itself.
func (m *mover) addOrRetire(d *directory.Directory) {
	l, o := m.l, m.l.state.Ownership()
	switch self := l.state.Group(); {
	case self == 0:
		if a, ok := d.NextAddition(); ok && (len(o.Added) == 0 || o.Added[len(o.Added)-1].ID < a.ID) {
			m.propose(wire.KindAddShard, move.AddShardBody.Append(nil, &a), m.wake)
		}
	case o.Removed || len(o.Slots)+len(d.WantedSlots(self)) > 0:
		m.retireAt = 0
	case m.retireAt == 0:
		// Until then clients can ask for the outcomes of their transactions.
		m.retireAt = l.now.Add(l.cfg.SessionTimeout)
	case l.now >= m.retireAt && len(o.Foreign) == 0:
		m.retireAt = l.now.Add(recovery.OrphansInterval)
		m.proposeStep(move.Step{Action: move.Retire}, m.wake)
	}
}

// AboutSlots takes a request or an answer of another shard about slots. The caller has checked that
// it comes from that replica.
func (l *Leader) AboutSlots(now wire.Time, from wire.Addr, sender route.Target, kind wire.Kind, body []byte) {
	l.now = now
	m, ok := &l.mover, false
	switch kind {
	case wire.KindLoad:
		ok = m.target.receive(wire.Caller{Addr: from}, sender.Group, body)
	case wire.KindLoadReply:
		ok = m.source.receive(sender, body)
	case wire.KindSurvey:
		ok = m.reclaim.answer(wire.Caller{Addr: from}, sender.Group, body)
	case wire.KindSurveyReply:
		ok = m.reclaim.receive(sender, body)
	}
	if !ok {
		l.ignored++
	}
}

// Slots describes what the shard does about its slots.
func (l *Leader) Slots() slots.Progress {
	m, o := &l.mover, l.state.Ownership()
	p := m.source.counts
	p.Owned, p.Foreign, p.Receiving = o.Slots.Count(), o.Foreign.Count(), o.In.Attempt != 0
	p.Target, p.Slots, p.Bytes = o.Out.Target, o.Out.Slots, m.source.attempt.bytes
	p.Reclaiming, p.Waits = m.reclaim.closed, cmp.Or(m.reclaim.waits(), m.source.waitsFor())
	switch {
	case o.Out.Released != 0:
		p.Step = slots.Released
	case m.source.hold.active():
		p.Step = slots.Holding
	case o.Out.Number != 0:
		p.Step = slots.Copying
	}
	return p
}
