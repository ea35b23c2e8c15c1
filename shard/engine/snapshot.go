package engine

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/participant"
)

// transfers holds the snapshots that a replica sends and receives.
type transfers struct {
	// held is the snapshot that other replicas copy. It keeps old versions in memory, so there is
	// at most one.
	held   *participant.Snapshot
	usedAt wire.Time
	source copySource
	// size and room are those of its pieces, see [paxos.SnapshotPiece].
	size, room int
	// taken is the memory of the state in it.
	taken int64
	// patience is for how much longer writers may wait for it. sent is the highest offset that was
	// asked for. sentAll: the latest piece was its last one.
	patience wire.Duration
	sent     uint64
	sentAll  bool
	// outrun: a copy was given up for the writers, and its receiver keeps trying.
	outrun bool
	// staging is the snapshot that this replica receives, or nil.
	staging  *participant.Staging
	stagedAt wire.Time // when its latest part came
	// asked: it has stalled, and a client wants the keys that were dropped for it.
	asked bool
	// deferred are parts of it from the core's last Ready. They are staged before its next one,
	// which reuses their memory. The last part of a snapshot is never deferred.
	deferred []paxos.Staging
	counts   replica.SnapshotCounts
	// damaged: the own state has failed its verification. rejected: a received one has, and the
	// replica has applied nothing since.
	damaged, rejected bool
	onDamage          func(error)
	onRejection       func(source string, err error)
}

// active reports whether a copy has work in each Ready, also without an event of the core.
func (x *transfers) active() bool {
	return x.staging != nil || x.deferred != nil || x.asked || x.source.busy()
}

// OnDamage sets the functions that hear of damaged data. own is called if the state of this replica
// is damaged. It then sends no more snapshots, and should be started again. received is called for
// each rejected snapshot, and without an error when the replica has got its data after all.
func (e *Engine) OnDamage(own func(error), received func(source string, err error)) {
	e.transfers.onDamage, e.transfers.onRejection = own, received
}

// Snapshot returns a snapshot of the applied state, which the caller releases.
func (e *Engine) Snapshot() *participant.Snapshot { return e.state.Snapshot() }

func (x *transfers) setRejected(source string, err error) {
	if x.rejected = err != nil; x.onRejection != nil {
		x.onRejection(source, err)
	}
}

// transfer carries out the duties of the core that concern snapshots.
func (e *Engine) transfer(t replica.Instant, r *paxos.Ready) {
	if e.transfers.rejected && (r.Restore != 0 || len(r.Chosen) > 0) {
		e.transfers.setRejected("", nil)
	}
	if r.Unstage {
		e.transfers.unstage()
	}
	switch n := len(r.Stage); {
	case n == 0:
	case len(r.Send) > 0 && !r.Stage[n-1].Last:
		// The request for the next burst leaves first, so that the source works at the same time.
		e.transfers.deferred = r.Stage
	default:
		e.stage(t, r.Stage)
	}
	for _, request := range r.Snapshots {
		e.send(t, request)
	}
	if err := e.transfers.source.step(t.Now, e.transfers.held); err != nil {
		e.transfers.failed(err)
	}
}

// stageDeferred stages the parts that have waited for a request to leave.
func (e *Engine) stageDeferred(t replica.Instant) {
	if parts := e.transfers.deferred; parts != nil {
		e.transfers.deferred = nil
		e.stage(t, parts)
	}
}

// stage adds parts to the snapshot that this replica receives. It reports to the core when the
// snapshot is complete, or cannot be used.
func (e *Engine) stage(t replica.Instant, parts []paxos.Staging) {
	e.transfers.stagedAt = t.Now
	for _, s := range parts {
		if s.First {
			e.transfers.staging = e.state.Stage()
		}
		g := e.transfers.staging
		if g == nil {
			continue // an earlier part was invalid
		}
		e.transfers.counts.BytesIn += uint64(len(s.Data))
		err := g.Add(s.Data)
		if !e.core.KnowsLevel(g.Level()) {
			e.core.Leave()
			return
		}
		if err == nil && s.Last {
			err = g.Complete()
		}
		if err == nil && s.Last && g.Op() != s.Op {
			err = fmt.Errorf("%w: it is the state after op %d, not %d", participant.ErrSnapshot, g.Op(), s.Op)
		}
		if err != nil {
			e.transfers.setRejected(s.From, err)
			e.transfers.counts.Wrong++
			e.transfers.staging = nil
		}
	}
	if last := &parts[len(parts)-1]; last.Last || e.transfers.staging == nil {
		e.core.Staged(t.Now, last.Op, e.transfers.staging != nil)
	}
}

// unstage drops the snapshot that this replica receives.
func (x *transfers) unstage() {
	if x.staging != nil {
		x.counts.Dropped++
		x.staging = nil
	}
}

// restore replaces the applied state with the received snapshot.
func (e *Engine) restore() {
	e.state.Restore(e.transfers.staging)
	e.leader.Restored()
	e.transfers.staging = nil
	e.transfers.counts.Restored++
}

// send answers a request for a piece of a snapshot.
func (e *Engine) send(t replica.Instant, r paxos.SnapshotRequest) {
	if e.transfers.damaged {
		return
	}
	snapshot := e.hold(t)
	wanted := r
	if snapshot.Op() != r.At { // it gets the beginning of this one
		wanted = paxos.SnapshotRequest{To: r.To, Bytes: r.Bytes}
	}
	b, err := e.transfers.source.answer(t.Now, snapshot, &wanted)
	if err != nil {
		e.transfers.failed(err)
		return
	}
	x := &e.transfers
	x.usedAt = t.Now
	x.sentAll = b.last
	if snapshot.Op() == r.At && r.Offset > x.sent {
		// Earlier speed is no credit: a receiver can get stuck at any time.
		x.patience = min(x.patience, times.BrakeGrace)
		x.patience += wire.Duration(min(r.Offset-x.sent, uint64(x.size))) * wire.Millisecond / times.LeastSpeed
		x.sent = r.Offset
	}
	if e.memory.exceeds(e.state.Kept(), passAt) {
		snapshot.Passed(wanted.Cursor)
	}
	e.transfers.counts.BytesOut += uint64(len(b.data))
	e.core.SendSnapshot(t.Now, r, paxos.SnapshotPiece{
		Op: snapshot.Op(), Data: b.data, Next: b.next, Last: b.last, Size: e.transfers.size, Room: e.memory.logRoomFor(r.To),
	})
}

// failed handles an error of the held snapshot. Unless the state is damaged, a cursor is invalid or
// passed. Its sender then gets no answer before the next snapshot.
func (x *transfers) failed(err error) {
	if !errors.Is(err, participant.ErrDamaged) {
		return
	}
	x.counts.Wrong++
	x.damaged = true
	x.source = copySource{}
	if x.onDamage != nil {
		x.onDamage(err)
	}
}

// hold returns the snapshot to send. All receivers copy the same one, as long as the log still has
// the entries after it.
func (e *Engine) hold(t replica.Instant) *participant.Snapshot {
	e.release(t)
	if e.transfers.held == nil {
		e.transfers.held = e.state.Snapshot()
		e.transfers.size, e.transfers.room = int(e.state.SnapshotBytes()), int(e.memory.logRoom())
		e.transfers.taken = e.state.Memory()
		e.transfers.patience, e.transfers.sent, e.transfers.usedAt = times.BrakeGrace, 0, t.Now
		e.transfers.counts.Taken++
	}
	return e.transfers.held
}

// logRoom returns how much more log may be kept for a new snapshot: as much as the state takes, so
// that a larger state does not mean slower writes, but only what the data leaves of the lowest
// limit in the shard. Where the data is held once, the snapshot gets half of that.
func (m *memory) logRoom() int64 {
	e := m.engine
	taken := e.state.Memory()
	if limit, _ := e.core.MemoryLimit(); limit > 0 {
		free := limit - taken
		if m.saved != nil {
			free /= 2
		}
		return max(min(taken, free), 0)
	}
	return taken
}

// absenceRoom returns how much log may be kept for a member that is away. Entries take longer to
// apply than as many bytes of a snapshot, and a small state is copied in a moment anyway.
func (m *memory) absenceRoom() int {
	e := m.engine
	const smallState = 32 << 20
	if e.state.Memory() < smallState {
		return 0
	}
	if e.archived {
		// A member that recovers or enters a view holds all that it has missed in memory.
		half := e.state.SnapshotBytes() / 2
		return int(min(half, cmp.Or(2*m.shardBudget(), half)))
	}
	return int(m.logRoom() / 2)
}

// logRoomFor returns how much more log may be kept for one receiver of the held snapshot. The
// leader may not know its limit, but its requests tell its room.
func (m *memory) logRoomFor(r paxos.ReplicaID) int {
	e := m.engine
	room := int64(e.transfers.room)
	if its := e.core.RoomOf(r); its > 0 {
		room = max(min(room, its-e.transfers.taken), 0)
	}
	return int(room)
}

// release drops the snapshot when no replica copies it any more, or when the log no longer has the
// entries after it.
func (e *Engine) release(t replica.Instant) {
	if x := &e.transfers; x.sentAll || t.Now.Sub(x.usedAt) > times.SnapshotIdle {
		x.outrun = false
	}
	if held := e.transfers.held; held != nil && (held.Op() < e.core.State().Oldest || t.Now.Sub(e.transfers.usedAt) > times.SnapshotIdle) {
		e.transfers.releaseHeld()
	}
}

func (x *transfers) releaseHeld() {
	if x.held != nil {
		x.held.Release()
		x.held = nil
		x.source = copySource{}
	}
}
