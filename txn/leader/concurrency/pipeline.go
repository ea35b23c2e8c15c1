package concurrency

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/turn"
)

// A pipelined turn announces what its transaction will write. The next pipelined turn then begins
// at once, and reads those uncommitted values. For all other requests the turn goes on until its
// command is applied.
//
// A command is logged after those whose values it has read. It compares these values, so the log
// votes it down if one has not come true. This file only saves such failures.

// maxOpenAnnouncements bounds the announcements at a key whose commands are not logged. They hold
// locks at other shards, and fail together. It is enough for disks that take a dozen round trips.
const maxOpenAnnouncements = 16

// announcement is the state of a pipelined turn.
type announcement struct {
	writes []txn.Write // all at this shard, or nil
	memory int         // of those
	// sources are the announcements that the attempt has read.
	sources []source
	// logged and fulfilled mean that its command is in the log, and has succeeded there.
	logged, fulfilled bool
	// voidAt is the key of a source that has failed, or nil.
	voidAt []byte
}

type source struct {
	turn *Turn
	key  []byte
}

func (a *announcement) announced() bool { return a.writes != nil }

// inPipeline reports whether p is a pipelined turn that has come. p may be nil.
func (p *Turn) inPipeline() bool { return p != nil && p.Pipelined && p.Granted() }

// follows reports whether p can begin while another turn is open, because both are pipelined and
// the other has announced its writes. other may be nil.
func (p *Turn) follows(other *Turn) bool {
	return p.Pipelined && other.inPipeline() && other.announced()
}

// holdsBack reports whether this pipelined turn blocks a waiter, even an older one. The exception
// has the rank just below: it is a nested call from this turn's own function, and would deadlock.
func (p *Turn) holdsBack(rank uint64) bool { return p.Pipelined && rank+1 != p.Rank }

// openAnnouncements counts those in front of a turn.
func (q *turnQueue) openAnnouncements(p *Turn) (n int) {
	for _, other := range q.granted {
		if other.announced() && !other.logged && other.Excludes(&p.Keys) {
			n++
		}
	}
	return n
}

// writeOf returns the write that decides what a key holds, or nil.
func writeOf(writes []txn.Write, key []byte) *txn.Write {
	for i := range slices.Backward(writes) {
		if bytes.Equal(writes[i].Key, key) {
			return &writes[i]
		}
	}
	return nil
}

// isPlain reports whether a write leaves a known value without an expiry. w may be nil.
func isPlain(w *txn.Write) bool { return w != nil && !w.Relative() && w.Expiry == 0 }

// Announce takes the writes of a turn's transaction, which its user must be allowed to make. It has
// no effect unless the turn is pipelined, and they decide the values of all its keys. p may be nil.
func (m *Manager) Announce(now wire.Time, p *Turn, writes []txn.Write) {
	unknown := func(r txn.Range) bool { return !turn.IsKey(r) || !isPlain(writeOf(writes, r.Start)) }
	if !p.inPipeline() || p.announced() || !turn.CanAnnounce(writes) || slices.ContainsFunc(p.Stable, unknown) {
		return
	}
	if m.turns.bytes >= maxTurnBytes {
		return
	}
	p.writes = slices.Clone(writes)
	for i := range p.writes {
		w := &p.writes[i]
		w.Key, w.Value, w.Old = bytes.Clone(w.Key), bytes.Clone(w.Value), nil
	}
	var size txn.Size
	size.Add(&txn.Work{Writes: p.writes})
	p.memory = size.Memory()
	m.turns.bytes += p.memory
	m.turns.grant(p, now.Add(max(m.brief(), m.Silence/2)))
	m.turns.due = 0
}

// Uncommitted returns the announced value of a key for a read in a turn, if there is one. p may be
// nil.
func (m *Manager) Uncommitted(p *Turn, key []byte) (v txn.Value, found bool) {
	if !p.inPipeline() || p.announced() {
		return v, false
	}
	for _, other := range slices.Backward(m.turns.granted) {
		w := writeOf(other.writes, key)
		if w == nil {
			continue
		}
		if !isPlain(w) {
			break
		}
		if !p.hasRead(other) {
			p.sources = slices.DeleteFunc(p.sources, func(s source) bool { return s.turn.fulfilled })
			p.sources = append(p.sources, source{other, w.Key})
		}
		return txn.Value{Found: !w.Delete, Value: w.Value}, true
	}
	return v, false
}

func (p *Turn) hasRead(other *Turn) bool {
	return slices.ContainsFunc(p.sources, func(s source) bool { return s.turn == other })
}

// awaitAnnouncers returns Go unless a command has read an announcement whose command is not logged.
// That one may wait for its locks at another shard, so it gives way if anybody does.
func (m *Manager) awaitAnnouncers(now wire.Time, c *Command) (Verdict, []byte) {
	if c.own == nil {
		return Go, nil
	}
	if c.own.voidAt != nil {
		return GiveWay, c.own.voidAt
	}
	for _, s := range c.own.sources {
		switch {
		case s.turn.logged:
		case c.Awaited || now >= c.Until:
			return GiveWay, s.key
		default:
			return Wait, s.key
		}
	}
	return Go, nil
}

// announcerLogged lets the commands go on that have read the announcement of one that is logged.
func (m *Manager) announcerLogged(now wire.Time, c *Command) {
	p := c.own
	switch {
	case !p.inPipeline():
	case c.doomed || c.BarredAt != nil:
		m.End(p)
	default:
		p.logged = true
		m.turns.grant(p, now.Add(m.Silence))
		m.turns.due = 0
		m.waiting.wakeCommands(&txn.Work{Writes: p.writes})
	}
}

// voidFollowers ends the turns that have read the announcement of one that has ended, unless it has
// come true. Their own announcements would keep the failure alive for as long as new turns come.
func (m *Manager) voidFollowers(p *Turn) {
	m.turns.bytes -= p.memory
	p.sources = nil // or each turn would keep all earlier ones in memory
	if !p.announced() || p.fulfilled {
		return
	}
	for _, other := range slices.Clone(m.turns.granted) {
		if i := slices.IndexFunc(other.sources, func(s source) bool { return s.turn == p }); i >= 0 {
			other.voidAt = other.sources[i].key
			m.End(other)
		}
	}
	m.waiting.wakeCommands(&txn.Work{Writes: p.writes})
}
