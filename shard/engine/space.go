package engine

import (
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn/leader"
)

// Space says what the node's disk has left, and how many replicas share that. It gets the size that
// a checkpoint of this replica would have, and the part of it that old versions take.
type Space func(checkpoint, old int64) (own paxos.Space, replicas int)

// SetSpace sets the function that measures the disk. Without one there is no limit.
func (e *Engine) SetSpace(space Space) {
	e.space = space
	e.measureSpace()
}

// measureSpace tells the core about the own disk, and the leader about those of the shard.
func (e *Engine) measureSpace() {
	if e.space == nil {
		return
	}
	stored := e.state.Store().Stats()
	own, replicas := e.space(e.state.SnapshotBytes(), stored.Bytes-stored.Live)
	e.core.SetSpace(own)
	if !e.core.Role().Leads {
		return
	}
	now, later, of := e.core.DiskRoom()
	room := leader.DiskRoom{Now: now, Later: later, Shared: max(replicas, 1), Node: nodeOf(e.core, e.nodes, of)}
	if wanted := e.leader.SetDiskRoom(room); wanted != 0 {
		e.core.WantRoom(wanted)
	}
}
