// Package mover moves hash slots, at the leader of a shard. It carries out the plan in the node's
// metadata, see docs/design/slots.md. A [Mover] connects a source, a target, the purge, and the
// search for slots after a loss of data. The scenarios that test it are in package leader.
package mover

import (
	"cmp"
	"math/rand/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/recovery"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/slots"
)

const (
	defaultMoveBytes  = 256 << 20
	defaultBatchBytes = 1 << 20
)

// Config has the settings of the same names in the configuration of the leader.
type Config struct {
	Metadata                  func() *metadata.Metadata
	HeardOfPlan               func() bool
	Publish                   func(update func(*metadata.Metadata) (news bool))
	Rand                      *rand.Rand
	MoveBytes, BatchBytes     int64
	Retention, SessionTimeout wire.Duration
}

// Instant describes the leader at the time of an event.
type Instant struct {
	Now  wire.Time
	Wall txn.Timestamp
	// Memory is the limit for the shard's data, or 0, and Node is the node that sets it.
	Memory int64
	Node   string
	// DiskRoom is how many bytes of keys the disks can take, and DiskNode is the node with the
	// least room.
	DiskRoom int64
	DiskNode string
	// Idle means that the replica has time to spare.
	Idle bool
	// Proposed and Applied count the commands of this term.
	Proposed, Applied uint64
}

// Mover is what a leader does about slots in one term.
type Mover struct {
	*term
	source  source
	target  target
	purger  purger
	reclaim reclaim
	// retireAt is when an empty shard is removed, or 0.
	retireAt wire.Time
}

// term is what the parts of a [Mover] share.
type term struct {
	*duty.Shard
	cfg     Config
	enabled bool
	at      Instant // of the present event
	duties  duty.List
	// lookAt is when to look at the metadata again. awaited is an op that the disks must reach
	// first.
	lookAt  wire.Time
	awaited wire.Op
	// step is the last command of this leader about slots, other than a Load or a Purge.
	step []byte
}

// Reset begins a term, in which the replica leads or not. The counts remain.
func (m *Mover) Reset(shard *duty.Shard, locks *recovery.Recovery, cfg Config, leads bool) {
	cfg.BatchBytes = cmp.Or(cfg.BatchBytes, defaultBatchBytes)
	t := &term{Shard: shard, cfg: cfg, enabled: leads && cfg.Metadata != nil}
	*m = Mover{
		term: t, source: source{term: t, holder: locks.Holder, counts: m.source.counts},
		target: target{term: t, purger: &m.purger, reclaim: &m.reclaim}, purger: purger{term: t}, reclaim: reclaim{term: t},
	}
	if m.enabled {
		m.reclaim.check(cfg.Metadata())
	}
}

// Due reports whether EndHold and Tick must run, and whether that is to look at the metadata.
func (m *Mover) Due(now wire.Time) (due, look bool) {
	if m.awaited != 0 && m.Disk.Covers(m.awaited) {
		m.awaited, m.lookAt = 0, 0
	}
	return m.enabled && (now >= m.lookAt || m.source.due(now)), now >= m.lookAt
}

// Tick does what is due.
func (m *Mover) Tick(at Instant, d *metadata.Metadata) duty.List {
	m.at = at
	m.reclaim.check(d)
	look := m.at.Now >= m.lookAt
	if look {
		m.lookAt = m.at.Now.Add(times.LookEvery)
		m.publish(d)
	}
	switch {
	case m.stepping():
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
	return m.duties.Take()
}

// Deadline returns when Tick must run next, and false if there is no need.
func (m *Mover) Deadline(now wire.Time) (wire.Time, bool) {
	o, at := m.State.Ownership(), m.lookAt
	if o.Out.Number == 0 && len(o.Foreign) == 0 && !m.reclaim.doubts {
		at = at.Add(times.IdleLook)
	}
	for _, t := range [...]wire.Time{m.source.restUntil, m.source.hold.until} {
		if t > now {
			at = min(at, t)
		}
	}
	return max(at, now), m.enabled
}

// wake makes the next tick look at everything.
func (t *term) wake() { t.lookAt = 0 }

func (t *term) stepping() bool { return t.InFlight(t.step) || t.duties.Proposes(t.step) }

// propose logs a command unless the last one is in flight. then, if set, runs when it is applied.
func (t *term) propose(kind wire.Kind, body []byte, then func()) {
	if t.stepping() {
		return
	}
	t.step = participant.Encode(kind, body)
	t.proposeThen(kind, body, false, then)
}

func (t *term) proposeStep(s move.Step, then func()) {
	t.propose(wire.KindMove, move.StepBody.Append(nil, &s), then)
}

// proposeThen proposes a command, see [duty.Duty].
func (t *term) proposeThen(kind wire.Kind, body []byte, harmless bool, then func()) {
	t.duties.Add(duty.Duty{Action: duty.Propose, Kind: kind, Body: body, Harmless: harmless, Then: then})
}

// reply answers another shard. An answer from disk does not wait for the next regular write.
func (t *term) reply(how duty.Action, to wire.Addr, kind wire.Kind, body []byte) {
	t.duties.Add(duty.Duty{Action: how, To: to, Kind: kind, Body: body})
	if how == duty.ReplyFromDisk {
		t.duties.Add(duty.Duty{Action: duty.Hurry})
	}
}

// onDisk reports whether no power loss can take an op. If one can, it asks for the disks.
func (t *term) onDisk(op wire.Op) bool {
	if t.Disk.Covers(op) {
		return true
	}
	t.awaited = max(t.awaited, op)
	return false
}

// publish tells the node what its metadata lacks.
func (m *Mover) publish(d *metadata.Metadata) {
	o := m.State.Ownership()
	if o.Version > d.SlotsOf(m.State.Shard()).Version && m.onDisk(o.Version) {
		entry := o.Entry(m.State.Shard())
		m.cfg.Publish(func(d *metadata.Metadata) bool { return d.AddSlots(entry) })
	}
	for _, a := range o.Added {
		if int(a.ID) >= len(d.Shards) && m.onDisk(o.AddedAt) {
			m.cfg.Publish(func(d *metadata.Metadata) bool { return d.AddAddition(a) })
		}
	}
}

// addOrRetire lets shard 0 add the shards of the plan, and any other one remove itself.
func (m *Mover) addOrRetire(d *metadata.Metadata) {
	o := m.State.Ownership()
	switch self := m.State.Shard(); {
	case self == 0:
		if a, ok := d.NextAddition(); ok && (len(o.Added) == 0 || o.Added[len(o.Added)-1].ID < a.ID) {
			m.propose(wire.KindAddShard, move.AddShardBody.Append(nil, &a), m.wake)
		}
	case o.Removed || len(o.Slots)+len(d.WantedSlots(self)) > 0:
		m.retireAt = 0
	case m.retireAt == 0:
		// Until then clients can ask for the outcomes of their transactions.
		m.retireAt = m.at.Now.Add(m.cfg.SessionTimeout)
	case m.at.Now >= m.retireAt && len(o.Foreign) == 0:
		m.retireAt = m.at.Now.Add(times.OrphansInterval)
		m.proposeStep(move.Step{Action: move.Retire}, m.wake)
	}
}

// Receive takes a request or an answer of another shard, and reports whether it could read it. If
// the replica cannot move slots, it refuses requests with the reason and the view of unable.
func (m *Mover) Receive(at Instant, from wire.Addr, sender route.Target, kind wire.Kind, body []byte, unable *txn.Refusal) (duties duty.List, ok bool) {
	m.at = at
	switch kind {
	case wire.KindLoad:
		ok = m.target.receive(from, sender.Shard, body, unable)
	case wire.KindLoadReply:
		ok = m.source.receive(sender, body)
	case wire.KindSurvey:
		ok = m.reclaim.answer(from, sender.Shard, body, unable)
	case wire.KindSurveyReply:
		ok = m.reclaim.receive(sender, body)
	}
	return m.duties.Take(), ok
}

// NoteWrites must be called after each entry of the log, so that a copy sends its writes again.
func (m *Mover) NoteWrites() { m.source.attempt.copy.Note(m.State.Written()) }

// Applied goes on after a command of the mover was applied. then is that of its duty.
func (m *Mover) Applied(at Instant, then func()) duty.List {
	m.at = at
	then()
	return m.duties.Take()
}

// Awaited returns an op that the disks must reach without a pause, or 0.
func (m *Mover) Awaited() wire.Op { return m.awaited }

// Progress describes what the shard does about its slots.
func (m *Mover) Progress(now wire.Time) slots.Progress {
	o := m.State.Ownership()
	p := m.source.counts
	p.Owned, p.Foreign, p.Receiving = o.Slots.Count(), o.Foreign.Count(), o.In.Attempt != 0
	p.Target, p.Slots, p.Bytes = o.Out.Target, o.Out.Slots, m.source.attempt.bytes
	p.Reclaiming, p.Waits = m.reclaim.closed, cmp.Or(m.reclaim.waits(), m.source.waitsFor(now))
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
