package paxos

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/ir"
)

// durability says what survives the end of a process.
type durability int

const (
	inMemory      durability = iota // only the promise
	journaled                       // everything that was written to the journal, and what the offload holds
	journalOnDisk                   // what was written and synced
)

// journal models the journal of a host. What was written waits until it is on disk.
type journal struct {
	disk    savedLog
	waiting []written
	// lagged is where the log ended when the disk began to lag. It is nil if the disk keeps up.
	lagged *place
}

// written has records that wait for the disk, and when they were written.
type written struct {
	*JournalRecords
	at Time
}

// lossWindow is how old records may be that are not on disk.
const lossWindow = 20 * wire.Millisecond

// reportLag tells a replica whether its disk lags, as at the beginning of each iteration.
func (g *group) reportLag(h *host) {
	if g.durability != journaled {
		return
	}
	j := &h.journal
	lags := len(j.waiting) > 0 && g.now.Sub(j.waiting[0].at) > lossWindow || j.replaced()
	if !lags {
		j.lagged = nil
	} else if j.lagged == nil {
		j.lagged = &place{h.core.lastNormal, h.core.log.last()}
		g.auditor.lags++
	}
	h.core.DiskLags(h.clock(g.now), lags)
	if !h.awaitsSync && !j.disk.replaced {
		h.core.OnDisk(h.clock(g.now), j.disk.view, j.disk.last())
	}
}

// savedLog is what the records of a journal describe.
type savedLog struct {
	begun bool
	// replaced: the state was replaced by a snapshot that is not saved. The rest describes the
	// state before.
	replaced bool
	// incomplete: entries were lost that the host had acknowledged.
	incomplete bool
	view       View
	entered    View // of the last enter record, also while the state is replaced
	base       Op
	state      toy // after the op base
	chosen     Op
	bodies     [][]byte
	proposals  []ir.Proposal
}

func (l *savedLog) last() Op { return l.base + Op(len(l.bodies)) }

// add applies records in the order in which they were written.
func (l *savedLog) add(r *JournalRecords) {
	if e := r.Enter; e != nil {
		switch e.Begins {
		case Empty:
			*l = savedLog{base: e.From, state: toy{applied: e.From}}
		case Replaced:
			l.replaced, l.incomplete = true, true
		case Pending:
			l.replaced = true
		}
		if l.entered = e.View; !l.replaced {
			l.bodies = l.bodies[:e.From-l.base]
			if e.View != l.view {
				l.proposals = nil
			}
			l.begun, l.incomplete, l.view = true, false, e.View
		}
	}
	if l.replaced {
		return
	}
	l.proposals = append(l.proposals, r.Proposals...)
	l.proposals = slices.DeleteFunc(l.proposals, func(p ir.Proposal) bool { return slices.Contains(r.Settled, p.ID) })
	for _, e := range r.Entries {
		assert(e.Op == l.last()+1, "the journal ends at op %d, and op %d is written", l.last(), e.Op)
		l.bodies = append(l.bodies, bytes.Clone(e.Body))
	}
	l.chosen = max(l.chosen, r.Chosen)
}

// write keeps records that the core has handed out.
func (j *journal) write(now Time, r *JournalRecords) {
	kept := &JournalRecords{Chosen: r.Chosen, Settled: r.Settled}
	for _, p := range r.Proposals {
		kept.Proposals = append(kept.Proposals, ir.Proposal{ID: p.ID, Command: bytes.Clone(p.Command)})
	}
	if r.Enter != nil {
		enter := *r.Enter
		kept.Enter = &enter
	}
	for _, e := range r.Entries {
		kept.Entries = append(kept.Entries, Entry{e.Op, bytes.Clone(e.Body)})
	}
	j.waiting = append(j.waiting, written{kept, now})
}

// replaced reports whether there is no checkpoint since the state was replaced by a snapshot.
func (j *journal) replaced() bool {
	replaced := j.disk.replaced
	for _, r := range j.waiting {
		if r.Enter != nil && r.Enter.Begins != Continued {
			replaced = r.Enter.Begins == Replaced
		}
	}
	return replaced
}

// sync writes the first n records that wait to the disk.
func (j *journal) sync(n int) {
	for _, r := range j.waiting[:n] {
		j.disk.add(r.JournalRecords)
	}
	j.waiting = j.waiting[n:]
}

// saved returns what the next start finds, and the state machine for it.
func (l *savedLog) saved(complete bool) (*SavedState, toy) {
	if !l.begun {
		return nil, toy{}
	}
	state := l.state
	for _, body := range l.bodies[:l.chosen-l.base] {
		state.apply(body)
	}
	return &SavedState{Complete: complete, View: l.view, Base: l.base, Applied: l.chosen, Chosen: l.chosen, Bodies: slices.Clone(l.bodies), Proposals: slices.Clone(l.proposals)}, state
}

// syncJournal writes the first n waiting records of a host to its disk, and reports that.
func (g *group) syncJournal(h *host, n int) {
	if n == 0 {
		return
	}
	h.journal.sync(n)
	if (g.durability == journalOnDisk || h.awaitsSync) && !h.journal.disk.replaced {
		h.core.Synced(h.clock(g.now), h.journal.disk.view, h.journal.disk.last())
		g.auditor.stepped(h)
		g.carryOut(h)
	}
}

// checkpoint saves the state of a host. The journal continues from there.
func (g *group) checkpoint(h *host) {
	rest, ok := h.core.Restate(h.applied)
	if !ok {
		return
	}
	j := &h.journal
	j.write(g.now, rest)
	j.disk = savedLog{begun: true, base: h.applied, state: toy{applied: h.applied, digest: h.digest}}
	j.waiting = j.waiting[len(j.waiting)-1:]
	g.syncJournal(h, 1)
}

// survives reports whether a host that is killed will find its complete state.
func (g *group) survives(h *host) bool {
	if g.named {
		return g.journalIsComplete(h)
	}
	if h.disk.Formation.Stage != Served {
		return true // it has acknowledged nothing
	}
	log := &h.journal.disk
	if g.durability == journaled {
		for _, r := range h.journal.waiting {
			if r.Enter != nil {
				return !h.journal.replaced()
			}
		}
	}
	return g.durability != inMemory && !h.lost && log.begun && !log.incomplete && log.view.Epoch() == h.disk.Formation.Epoch
}

// kill ends the process of a host. Its journal survives as far as the durability says.
func (g *group) kill(h *host) {
	whole, lost, j, slots, noted := g.survives(h), h.lost, h.journal, h.offload.slots, h.offload.proposals.slots
	g.crash(h)
	if g.durability == journaled {
		j.sync(len(j.waiting))
		for _, f := range noted {
			if f.View == j.disk.view {
				id, _ := identify(f.Body)
				j.disk.add(&JournalRecords{Proposals: []ir.Proposal{{ID: id, Command: f.Body}}})
			}
		}
		for _, f := range slots {
			if f.Op == j.disk.last()+1 && f.View == j.disk.view {
				j.disk.add(&JournalRecords{Entries: []Entry{{f.Op, f.Body}}, Chosen: min(f.Chosen, f.Op)})
			}
		}
	}
	if whole {
		h.lost = lost
	}
	g.leave(h, j, whole)
	g.auditor.kills++
}

// cutPower ends the process of a host, and what its disk did not hold.
func (g *group) cutPower(h *host) {
	j := h.journal
	g.crash(h)
	g.leave(h, j, false)
}

// leave gives a host that has ended what the next start finds in its journal.
func (g *group) leave(h *host, j journal, complete bool) {
	j.waiting, j.lagged = nil, nil
	j.disk.replaced, j.disk.incomplete = false, !complete // until it enters a view
	h.journal = j
	h.saved, h.savedState = j.disk.saved(complete)
}
