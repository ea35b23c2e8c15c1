package sim

import (
	"bytes"
	"errors"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/ir"
	"github.com/anodekv/anode/shard/engine"
)

// Situations of saved logs.
const (
	savedStart      = "start with the saved log"
	savedIncomplete = "start with an incomplete log"
	savedAll        = "all hosts killed at once"
	savedCheckpoint = "start from a checkpoint"
	savedUnsynced   = "records that were not on disk when the host was killed"
	savedTorn       = "write that was torn when the host lost power"
	diskLags        = "disk behind by more than the loss window"
	diskLagsMany    = "so many disks behind that writes wait"
	journalFull     = "journal without room"
	savedProposal   = "proposals that only the kernel had when the host was killed"
	savedPinned     = "entries that only the kernel had when the host was killed"
)

// lossWindow is the default loss window, by which scripts time their faults.
const lossWindow = 100 * wire.Millisecond

// journal models the journal of a replica. The records that are not on disk yet are in shared
// memory, which survives a kill but not a power loss. With AwaitSync, they are in the memory of the
// process.
type journal struct {
	s        *hosted
	disk     savedLog
	waiting  []written
	size     int    // of what waits
	appended uint64 // counts all records
	syncing  bool
	hangs    bool // the disk
	lags     bool // what Lags returned last
	// usableAt is the last iteration in which the log needed no checkpoint.
	usableAt wire.Time
}

// written has records that wait for the disk, and when they were written.
type written struct {
	*paxos.JournalRecords
	at wire.Time
}

// lose deletes the journal.
func (j *journal) lose() { j.disk, j.waiting, j.size = savedLog{}, nil, 0 }

// savedLog is the log that records describe.
type savedLog struct {
	begun bool
	// replaced says that the state was replaced by a snapshot that is not saved. The rest describes
	// the state before, with which the next process continues.
	replaced bool
	// incomplete says that a process has found the log damaged, and no later one has entered a
	// view.
	incomplete bool
	view       wire.View
	base       wire.Op
	// state is the checkpoint after base. Without one, the log began empty there.
	state  []byte
	chosen wire.Op
	bodies [][]byte
	// proposals are those that were recorded in the view and not settled.
	proposals []ir.Proposal
}

func (l *savedLog) last() wire.Op { return l.base + wire.Op(len(l.bodies)) }

func (l *savedLog) add(r *paxos.JournalRecords) {
	if e := r.Enter; e != nil {
		switch e.Begins {
		case paxos.Empty:
			*l = savedLog{base: e.From}
		case paxos.Replaced:
			l.replaced, l.incomplete = true, true
		case paxos.Pending:
			l.replaced = true
		}
		if !l.replaced {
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
		l.bodies = append(l.bodies, e.Body)
	}
	l.chosen = max(l.chosen, min(r.Chosen, l.last()))
}

// drawJournal draws the durability: sync, the default, for seven of twelve seeds, memory for three,
// and async for two.
func (p *Plan) drawJournal(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x6a6f75726e))
	switch {
	case r.Intn(3) == 0:
		p.Journal, p.AwaitSync = true, r.Intn(2) == 0
	case r.Intn(8) < 5:
		p.Journal, p.AwaitSync = true, true
	}
}

// errFull says that too much waits for the disk.
var errFull = errors.New("the ring is full")

// ringBytes is how much may wait for the disk. It is little, so that disks that hang make replicas
// pause.
const ringBytes = 8 << 10

// SetPinned implements [replica.Journal]. The model finds the kernel's memory without a number.
func (*journal) SetPinned(uint64) {}

// last returns the view and the last op of the records.
func (j *journal) last() (wire.View, wire.Op) {
	view, last := j.disk.view, j.disk.last()
	for _, r := range j.waiting {
		if r.Enter != nil {
			view, last = r.Enter.View, r.Enter.From
		}
		last += wire.Op(len(r.Entries))
	}
	return view, last
}

// takePinned appends what only the kernel has. The process has ended, and has not lost
// its memory. The next one decrypts, which may have other keys.
func (j *journal) takePinned() {
	f := j.s.offload
	if f == nil || !f.slot.Pinned || j.s.lost || !j.disk.begun || j.disk.replaced {
		return
	}
	next, count := j.s.host.setting, j.s.c.situations
	state, cipher := engine.NewSaved(j.s.shardConfig(), feature.Newest), seal.NewCipher(next.secrets, nil)
	for _, frame := range f.slot.Rest(j.last()) {
		var records paxos.JournalRecords
		if err := state.AddStored(&records, cipher, frame); err != nil {
			j.s.c.w.fail("%v: a %v that only the kernel has is lost: %v", j.s, frame.Kind, err)
		}
		j.disk.add(&records)
		count[savedPinned] += len(records.Entries)
		count[savedProposal] += len(records.Proposals)
		if frame.Flags&wire.FlagEncrypted != 0 {
			count[pinnedOpened]++
		}
		if next != f.setting {
			count[pinnedEntry] += len(records.Entries)
			count[pinnedProposal] += len(records.Proposals)
		}
	}
}

// Append implements [replica.Journal].
func (j *journal) Append(r *paxos.JournalRecords) error {
	size := 0
	for _, e := range r.Entries {
		size += len(e.Body)
	}
	if len(j.waiting) > 0 && j.size+size > ringBytes {
		j.s.c.situations[journalFull]++
		j.hasten()
		return errFull
	}
	j.size += size
	kept := &paxos.JournalRecords{Chosen: r.Chosen, Settled: r.Settled}
	for _, p := range r.Proposals {
		// The core never changes it.
		kept.Proposals = append(kept.Proposals, ir.Proposal{ID: p.ID, Command: p.Command})
	}
	if r.Enter != nil {
		enter := *r.Enter
		kept.Enter = &enter
	}
	for _, e := range r.Entries {
		kept.Entries = append(kept.Entries, paxos.Entry{Op: e.Op, Body: bytes.Clone(e.Body)})
	}
	j.waiting = append(j.waiting, written{kept, j.s.c.w.now})
	j.appended++
	j.sync()
	if r.Enter != nil && r.Enter.Begins == paxos.Replaced {
		j.hasten()
	}
	return nil
}

// hasten cuts the delay of a long loss window short. A real journal does not wait for it either
// when its ring fills up, or when it needs a checkpoint.
func (j *journal) hasten() {
	if j.s.c.plan.lossWindow() > lossWindow {
		j.WriteNow()
	}
}

// sync writes what waits to the disk, after some time.
func (j *journal) sync() {
	if j.syncing || len(j.waiting) == 0 {
		return
	}
	j.syncing = true
	delay := j.s.c.w.between(30*wire.Microsecond, 2*wire.Millisecond)
	if !j.s.c.plan.AwaitSync {
		delay += j.s.c.plan.lossWindow() / 4 // as in package server
	}
	n := len(j.waiting)
	j.whenWritten(delay, func() {
		j.syncing = false
		j.write(min(n, len(j.waiting))) // a checkpoint may have made some needless
		if j.s.c.plan.AwaitSync {
			j.s.wrote()
		}
		j.sync()
	})
}

// whenWritten ends a write after a delay, when the disk no longer hangs, unless the process has
// ended by then.
func (j *journal) whenWritten(delay wire.Duration, finish func()) {
	life := j.s.starts
	j.s.c.w.after(delay, func() {
		switch {
		case life != j.s.starts:
		case j.hangs:
			j.whenWritten(wire.Millisecond, finish)
		default:
			finish()
		}
	})
}

func (j *journal) write(n int) {
	for _, r := range j.waiting[:n] {
		j.disk.add(r.JournalRecords)
		for _, e := range r.Entries {
			j.size -= len(e.Body)
		}
	}
	j.waiting = j.waiting[n:]
}

// OnDisk implements [replica.Journal].
func (j *journal) OnDisk() (wire.View, wire.Op) {
	if j.disk.replaced {
		return 0, 0
	}
	return j.disk.view, j.disk.last()
}

// Positions implements [replica.Journal].
func (j *journal) Positions() (end, saved uint64) {
	if j.disk.replaced {
		return j.appended, 0
	}
	return j.appended, j.appended - uint64(len(j.waiting))
}

// Lags implements [replica.Journal].
func (j *journal) Lags() bool {
	late := len(j.waiting) > 0 && j.s.c.w.now.Sub(j.waiting[0].at) > j.s.c.plan.lossWindow()
	lags := late || j.replaced()
	if lags && !j.lags {
		j.s.c.situations[diskLags]++
		slow := 0
		for _, s := range j.s.c.shards[j.s.shard] {
			if s.journal.lags || s == j.s {
				slow++
			}
		}
		if slow > wire.MaxFailures(len(j.s.c.members(j.s.shard))) {
			j.s.c.situations[diskLagsMany]++
		}
	}
	j.lags = lags
	return lags
}

// replaced reports whether there is no checkpoint since the state was replaced by a snapshot.
func (j *journal) replaced() bool {
	replaced := j.disk.replaced
	for _, r := range j.waiting {
		if r.Enter != nil && r.Enter.Begins != paxos.Continued {
			replaced = r.Enter.Begins == paxos.Replaced
		}
	}
	return replaced
}

// end leaves what the next process finds. With AwaitSync, that is all that was on disk, and perhaps
// some of what was being written.
func (j *journal) end() {
	n := len(j.waiting)
	if j.s.c.plan.AwaitSync && n > 0 {
		j.s.c.situations[savedUnsynced]++
		if n = j.s.c.w.rand.Intn(n + 1); n > 0 && n < len(j.waiting) {
			j.s.c.situations[savedTorn]++
		}
	}
	j.write(n)
	j.waiting, j.syncing, j.lags = nil, false, false
}

// checkpoint sometimes saves the state, and soon if the log cannot be used without. An idle replica
// has few iterations, so chance alone could take many seconds.
func (j *journal) checkpoint() {
	if !j.disk.replaced {
		j.usableAt = j.s.c.w.now
	}
	if j.hangs {
		return
	}
	overdue := j.s.c.w.now.Sub(j.usableAt) > 2*wire.Second
	if share := 0.001; !overdue && !j.s.c.w.chance(share) && !(j.disk.replaced && j.s.c.w.chance(30*share)) {
		return
	}
	snapshot, rest, ok := j.s.engine.Checkpoint()
	if !ok {
		return
	}
	defer snapshot.Release()
	log := savedLog{base: snapshot.Op(), chosen: snapshot.Op(), state: []byte{}}
	var cursor []byte
	for last := false; !last; {
		piece, next, end, err := snapshot.Piece(cursor, 64<<10)
		if err != nil {
			j.s.c.w.fail("%v: checkpoint: %v", j.s, err)
			return
		}
		log.state, cursor, last = append(log.state, piece...), next, end
	}
	j.disk, j.waiting, j.size = log, nil, 0
	_ = j.Append(rest) // it has room
	j.write(len(j.waiting))
}

// complete reports whether a replica that is killed now will find everything that it has
// acknowledged.
func (s *hosted) complete() bool {
	promise, _, _ := s.disk.Load()
	if promise.Formation.Stage != paxos.Served {
		return true // it has acknowledged nothing
	}
	log := &s.journal.disk
	view, complete := log.view, log.begun && !log.incomplete
	for _, r := range s.journal.waiting {
		if r.Enter != nil && !s.c.plan.AwaitSync {
			view, complete = r.Enter.View, complete && r.Enter.Begins != paxos.Replaced || r.Enter.Begins == paxos.Empty
		}
	}
	if e := promise.Formation.Epoch; view.Epoch().Configuration() < e.Configuration() && promise.Entered.View.Epoch() != e {
		return false // it has joined as a new disk, and its recovery is not on disk yet
	}
	return complete && first(view.Epoch()) == first(promise.Formation.Epoch)
}

// load returns what a replica that starts finds in its journal.
func (j *journal) load(complete bool) (*paxos.SavedState, *engine.Saved) {
	log, state := &j.disk, engine.NewSaved(j.s.shardConfig(), j.s.levels().Known)
	log.replaced, log.incomplete = false, !complete
	if !log.begun {
		return nil, state
	}
	if log.state == nil {
		state.Empty(log.view.Epoch())
	} else if err := state.Load(log.base, bytes.NewReader(log.state)); err != nil {
		j.s.c.w.fail("%v: the checkpoint cannot be loaded: %v", j.s, err)
	} else {
		j.s.c.situations[savedCheckpoint]++
	}
	for i, body := range log.bodies[:log.chosen-log.base] {
		state.Apply(log.base+wire.Op(i)+1, body)
	}
	if complete {
		j.s.c.situations[savedStart]++
	} else {
		j.s.c.situations[savedIncomplete]++
	}
	return &paxos.SavedState{
		Complete: complete, View: log.view, Base: log.base, Applied: log.chosen, Chosen: log.chosen, Bodies: slices.Clone(log.bodies),
		Proposals: slices.Clone(log.proposals),
	}, state
}

// WriteNow implements [replica.Journal]. The write overtakes the one that waits for its time.
func (j *journal) WriteNow() {
	if len(j.waiting) == 0 {
		return
	}
	last := j.waiting[len(j.waiting)-1].JournalRecords
	j.whenWritten(j.s.c.w.between(30*wire.Microsecond, 2*wire.Millisecond), func() {
		j.write(1 + slices.IndexFunc(j.waiting, func(w written) bool { return w.JournalRecords == last }))
		j.s.plan(0)
	})
}
