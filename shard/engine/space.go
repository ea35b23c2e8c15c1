package engine

import (
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn/leader"
)

// Space says what the node's disk has left, and how many replicas share that. It gets the size that
// a checkpoint of this replica would have, and the part of it that old versions take.
type Space func(checkpoint, old int64) (own paxos.Space, replicas int)

// Limit makes an engine follow the disk. Without that it has no limit.
func (s Space) Limit(e *Engine) {
	e.space = s
	s.tell(e)
}

// tell tells the core about the own disk, and the leader about those of the shard.
func (s Space) tell(e *Engine) {
	if s == nil {
		return
	}
	stored := e.state.Store().Stats()
	own, replicas := s(e.state.SnapshotBytes(), stored.Bytes-stored.Live)
	disks := e.core.Disks()
	disks.SetSpace(own)
	disks.SetDataBytes(stored.Bytes)
	if !e.core.Role().Leads {
		return
	}
	now, later, of := disks.Room()
	room := leader.DiskRoom{Now: now, Later: later, Shared: max(replicas, 1), Node: nodeOf(e.core, e.nodes, of)}
	if wanted := e.leader.SetDiskRoom(room); wanted != 0 {
		disks.WantRoom(wanted)
	}
}
