package mover

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// tightDivisor is the divisor of the memory limit below which free memory is short.
	tightDivisor = 4
	// returnDivisor is the divisor of the retention in which a snapshot read finds a new leader.
	returnDivisor = 8
	// manyVersions is how many old versions one Collect removes, see package participant.
	manyVersions = 512
)

// purger deletes foreign keys. Those that have left the shard stay for as long as old versions do,
// so that snapshot reads span a move.
type purger struct {
	*term
	// kept is about the slots that have left, by the time of their Release.
	kept map[txn.Timestamp]*keptKeys
	// neededUntil is until when another shard is known to wait for a purge.
	neededUntil wire.Time
	// readUntil is until when the last snapshot read counts as open.
	readUntil wire.Time
	last      []byte // the last Purge or Collect, as a command
}

// keptKeys says until when a snapshot read may begin that needs keys, and one may be open.
type keptKeys struct{ usual, open wire.Time }

func (p *purger) of(c move.Change) *keptKeys {
	if p.kept[c.Time] == nil {
		if p.kept == nil {
			p.kept = map[txn.Timestamp]*keptKeys{}
		}
		retention := p.cfg.Retention
		left := func(since txn.Timestamp) wire.Duration {
			return retention - min(max(wire.Duration(p.at.Wall-since), 0), retention)
		}
		p.kept[c.Time] = &keptKeys{p.at.Now.Add(max(left(c.Time), retention/returnDivisor)), max(p.at.Now.Add(left(c.Timestamp)), p.readUntil)}
	}
	return p.kept[c.Time]
}

// Read keeps the keys that a snapshot read at a time needs.
func (m *Mover) Read(at Instant, time txn.Timestamp) {
	p := &m.purger
	m.at = at
	p.readUntil = p.at.Now.Add(p.cfg.Retention)
	if o := p.State.Ownership(); time <= o.Changed && time >= p.State.Store().Horizon() {
		for c := range o.Kept(time) {
			p.of(c).open = p.readUntil
		}
	}
}

// tick proposes the next Purge, if there is something to delete.
func (p *purger) tick() {
	o := p.State.Ownership()
	if len(o.Foreign) == 0 {
		p.kept = nil
		return
	}
	m, horizon := move.Purge{}, p.State.Store().Horizon()
	needed := p.at.Now < p.neededUntil || p.at.Memory > 0 && p.at.Memory-p.State.Memory() < p.at.Memory/tightDivisor
	for c := range o.Kept(horizon) {
		if k := p.of(c); c.Time == o.Out.Time || p.at.Now < k.open || p.at.Now < k.usual && !needed {
			break
		}
		m.Through = c.Time
	}
	if len(o.Needless(max(horizon, m.Through+1))) > 0 && !p.InFlight(p.last) {
		if p.collect(max(horizon, m.Through)) {
			return
		}
		body := move.PurgeBody.Append(nil, &m)
		p.last = participant.Encode(wire.KindPurge, body)
		p.proposeThen(wire.KindPurge, body, true, func() { p.lookAt = min(p.lookAt, p.at.Now.Add(times.PurgePause)) })
	}
}

// collect proposes to remove some versions that were replaced up to a time, if they are many, and
// reports whether it did. A Purge would remove all versions of a hot key at once. It ends reads
// before that time anyway.
func (p *purger) collect(upTo txn.Timestamp) bool {
	n, last := p.State.Garbage(upTo, manyVersions)
	if n < manyVersions {
		return false
	}
	body := twopc.CollectBody.Append(nil, &twopc.Collect{Below: last})
	p.last = participant.Encode(wire.KindCollect, body)
	p.proposeThen(wire.KindCollect, body, false, p.wake)
	return true
}
