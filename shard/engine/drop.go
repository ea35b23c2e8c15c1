package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

// A replica that has no room for a snapshot beside its own keys drops them from memory. It keeps
// its log and its journal, writes no checkpoint, and votes as before. If it needs the keys before
// the snapshot has replaced them, it ends before it acts, and starts again from its journal.
//
// To the protocol that is a crash at that moment. It loses nothing, because keys are dropped only
// while the journal has them.

// DropKeys drops the keys if a snapshot is arriving and the journal has them. It is called when all
// duties are done.
func (e *Engine) DropKeys() {
	if x := &e.transfers; x.staging != nil && !e.state.Dropped() && e.memory.saved != nil && e.memory.saved() {
		x.releaseHeld()
		e.state.DropKeys()
		e.leader.Restored() // scans of this copy may wait for the network
	}
}

// crowded reports whether the arriving snapshot needs the memory of the keys.
func (m *memory) crowded() bool {
	e := m.engine
	if e.transfers.staging == nil || e.state.Dropped() {
		return false
	}
	return m.exceeds(e.state.Footprint(), brakeAt)
}

// postpones reports whether a frame is ignored, so that it comes again later.
func (m *memory) postpones(t replica.Instant, f *wire.Frame) bool {
	e := m.engine
	switch x := &e.transfers; {
	case f.Kind == wire.KindSnapshot && m.crowded() && !m.saved():
		_, saves := e.core.Restate(e.state.Applied())
		return saves // until its checkpoint is complete
	case f.Kind == wire.KindFetch && f.Sender == paxos.Guest && e.state.Dropped():
		// A learner that copies from this replica would end each of its snapshots by a restart.
		return t.Now.Sub(x.stagedAt) <= times.SnapshotIdle
	case f.Kind == wire.KindScan && e.state.Dropped():
		var q txn.ScanRequest
		if txn.ScanRequestBody.Decode(f.Body, &q) == nil && q.Copy {
			x.asked = t.Now.Sub(x.stagedAt) > times.SnapshotIdle
			return true
		}
	}
	return false
}

// lacksKeys reports whether the duties of the core, or a client, need keys that were dropped.
func (m *memory) lacksKeys(r *paxos.Ready) bool {
	e := m.engine
	asked := e.transfers.asked
	if e.transfers.asked = false; !e.state.Dropped() || r.Restore != 0 || r.Ended || r.Left {
		return false
	}
	return len(r.Chosen)+len(r.Snapshots) > 0 || r.Begin != 0 || r.Differs || r.Role != nil && (r.Role.Serving || r.Role.Lost) || asked
}
