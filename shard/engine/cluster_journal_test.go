package engine_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
)

// memoryJournal stands for a journal on the clock of a test. It has no proposals.
type memoryJournal struct {
	// The records continue the checkpoint, if there is one. The disk has those before onDisk, and
	// gets the others at writeAt.
	checkpoint []byte
	records    []paxos.JournalRecords
	onDisk     int
	writeAt    wire.Time
	// view and op are what the disk has. replaced: a checkpoint is needed.
	view     wire.View
	op       wire.Op
	replaced bool
	// incomplete: the power has failed, and no view was entered since.
	incomplete bool
}

func (j *memoryJournal) append(r *paxos.JournalRecords) {
	copied := paxos.JournalRecords{Enter: r.Enter, Chosen: r.Chosen}
	for _, e := range r.Entries {
		copied.Entries = append(copied.Entries, paxos.Entry{Op: e.Op, Body: bytes.Clone(e.Body)})
	}
	j.records = append(j.records, copied)
	if r.Enter != nil {
		j.incomplete, j.replaced = false, j.replaced || r.Enter.Begins >= paxos.Replaced
	}
}

func (j *memoryJournal) writeSoon(now wire.Time) { j.writeAt = min(j.writeAt, now.Add(diskWrite)) }

// write lets the disk get what is due, and then writes a checkpoint if one is needed.
func (j *memoryJournal) write(tb testing.TB, now wire.Time, e *engine.Engine, atOnce bool) {
	if j.onDisk == len(j.records) {
		j.writeAt = now.Add(journalDelay)
	} else if atOnce {
		j.writeSoon(now)
	}
	if now < j.writeAt {
		return
	}
	if j.replaced {
		snapshot, rest, ok := e.Checkpoint()
		if !ok {
			return
		}
		defer snapshot.Release()
		data, _, last, err := snapshot.Piece(nil, 1<<30)
		if err != nil || !last {
			tb.Fatal(last, err)
		}
		*j = memoryJournal{checkpoint: bytes.Clone(data)}
		j.append(rest)
	}
	for _, r := range j.records[j.onDisk:] {
		if r.Enter != nil {
			j.view, j.op = r.Enter.View, r.Enter.From
		}
		j.op += wire.Op(len(r.Entries))
	}
	j.onDisk, j.writeAt = len(j.records), now.Add(journalDelay)
}

func (j *memoryJournal) cutPower(acknowledged bool) {
	j.records, j.incomplete = j.records[:j.onDisk], acknowledged
}

// open fills a state, and returns the log, or nil if there is none.
func (j *memoryJournal) open(tb testing.TB, state *engine.Saved) *paxos.SavedState {
	if len(j.records) == 0 {
		return nil
	}
	s := &paxos.SavedState{}
	if j.checkpoint != nil {
		s.Base = j.records[0].Enter.From
		if err := state.Load(s.Base, bytes.NewReader(j.checkpoint)); err != nil {
			tb.Fatal(err)
		}
	}
	for i, r := range j.records {
		if r.Enter != nil && r.Enter.Begins >= paxos.Replaced {
			j.records, j.incomplete = j.records[:i], j.incomplete || r.Enter.Begins == paxos.Replaced
			break
		}
		if r.Enter != nil && r.Enter.Begins == paxos.Empty {
			state.Empty(r.Enter.View.Epoch())
			s = &paxos.SavedState{Base: r.Enter.From}
		}
		if r.Enter != nil {
			s.View, s.Bodies = r.Enter.View, s.Bodies[:r.Enter.From-s.Base]
		}
		for _, e := range r.Entries {
			s.Bodies = append(s.Bodies, e.Body)
		}
		s.Chosen = max(s.Chosen, s.Base, min(r.Chosen, s.Base+wire.Op(len(s.Bodies))))
	}
	for s.Applied = s.Base; s.Applied < s.Chosen; s.Applied++ {
		state.Apply(s.Applied+1, s.Bodies[s.Applied-s.Base])
	}
	s.Complete, s.Bodies = !j.incomplete, slices.Clone(s.Bodies)
	j.onDisk, j.replaced, j.view, j.op = len(j.records), false, 0, 0
	if s.Complete {
		j.view, j.op = s.View, s.Base+wire.Op(len(s.Bodies))
	}
	return s
}
