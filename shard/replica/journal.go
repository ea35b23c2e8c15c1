package replica

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/times"
)

// Journal stores the log of a replica outside of the process. Its methods never wait for a disk.
type Journal interface {
	// Append copies the records into the journal. If there is no room, it fails, and is called
	// again later.
	Append(*paxos.JournalRecords) error
	// Durable returns the last view and op that survive the end of the process, and with
	// Config.AwaitSync also a power loss.
	Durable() (wire.View, wire.Op)
	// Lags reports whether a power loss would take more than the loss window. It is not called with
	// Config.AwaitSync.
	Lags() bool
	// SetPinned notes that there may be entries which only the offload has stored, in memory that
	// outlives the process; 0 means that there are none. The number identifies that memory.
	SetPinned(number uint64)
}

// AsyncJournal is implemented by a journal whose entries are durable before they are on disk.
type AsyncJournal interface {
	// OnDisk returns the last view and op that survive a power loss.
	OnDisk() (wire.View, wire.Op)
	// WriteNow begins to write what was appended. The replica needs an iteration when that is done.
	WriteNow()
}

// DiskCounting is implemented by an engine that counts what the disks of its shard hold.
type DiskCounting interface {
	// OnDisk reports that the log of a view survives a power loss up to an op. It is not called
	// with Config.AwaitSync.
	OnDisk(t Instant, view wire.View, op wire.Op)
}

// Journaled is implemented by an engine whose log is written to a journal.
type Journaled interface {
	// Synced reports that the log of a view is on disk up to an op.
	Synced(t Instant, view wire.View, op wire.Op)
	// DiskLags reports whether a power loss would take more than the loss window. As long as it
	// would, the replica must not acknowledge anything new.
	DiskLags(t Instant, lags bool)
}

// record writes the records among the duties to the journal, and reports whether the other duties
// may follow. They include the acknowledgement of what was written. If the journal has no room, the
// replica pauses, as it does while a promise cannot be saved.
func (r *Replica) record(t Instant, d *duties) bool {
	if d.Journal == nil {
		return true
	}
	if err := r.append(d.Journal); err != nil {
		r.counters.JournalFailures++
		r.fitness.Paused(t.Now)
		r.withhold(t, d, fmt.Errorf("the log is not saved: %w", err), times.JournalEvery)
		return false
	}
	if d.Journal.Enter != nil {
		r.reportSynced(t) // its state may be in no checkpoint, and nothing may follow it then
	}
	d.Journal = nil // it is not written again if a later duty fails
	return true
}

// append writes records to the journal. Then the offload no longer needs the entries that it has
// delivered.
func (r *Replica) append(records *paxos.JournalRecords) error {
	if err := r.cfg.Journal.Append(records); err != nil {
		return err
	}
	if r.offload.armed {
		r.offload.kernel.Release()
	}
	return nil
}

// reportSynced tells the engine what is on disk, or whether that is enough.
func (r *Replica) reportSynced(t Instant) {
	e, ok := r.engine.(Journaled)
	switch {
	case !ok || r.cfg.Journal == nil:
	case r.cfg.AwaitSync:
		view, op := r.cfg.Journal.Durable()
		e.Synced(t, view, op)
	default:
		lags := r.cfg.Journal.Lags()
		if lags && !r.lags {
			r.counters.JournalLags++
		}
		if r.lags = lags; lags {
			r.offload.offered &^= OffloadAck
			if r.offload.armed {
				r.armOffload(t) // only fences it
			}
		}
		e.DiskLags(t, lags)
		r.reportOnDisk(t)
	}
}

// reportOnDisk tells the engine what a power loss would leave.
func (r *Replica) reportOnDisk(t Instant) {
	e, ok := r.engine.(DiskCounting)
	if !ok {
		return
	}
	var view wire.View
	var op wire.Op
	if j, async := r.cfg.Journal.(AsyncJournal); async {
		view, op = j.OnDisk()
	} else {
		view, op = r.cfg.Journal.Durable()
	}
	e.OnDisk(t, view, op)
}

// writeNow begins the write that the engine has asked for.
func (r *Replica) writeNow() {
	if j, async := r.cfg.Journal.(AsyncJournal); async {
		j.WriteNow()
	}
}
