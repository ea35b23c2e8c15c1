package paxos

import "github.com/anodekv/anode/internal/wire"

// State describes a core for operators and tests.
type State struct {
	Status               Status
	Promised, LastNormal View
	Base, Chosen, Last   Op
	Incarnation          Incarnation
	Role                 Role
	Epoch                Epoch
	Stage                Stage
	// Oldest is the op after which others can get all entries, from memory or from the [Archive].
	// Archived: there is one.
	Oldest   Op
	Archived bool
	// LossEpoch is the epoch that began after the last loss of data, or 0.
	LossEpoch Epoch
	// Reads counts the reads that this replica has confirmed as leader.
	Reads ReadCounts
	// Merged counts the recorded proposals that this replica has appended as a new leader, or
	// merged into the copy with which the epoch began.
	Merged uint64
	// Lost: more than f replicas have lost their state. The group is closed until an operator
	// decides.
	Lost bool
	// OtherLayout marks replicas that have another layout of the cluster than this one.
	OtherLayout [wire.MaxReplicas]bool
	// Forgot: this core has given up its state, because the disk had lost entries that this replica
	// had acknowledged.
	Forgot bool
	// Level is the feature level of the applied state. UnknownLevel is one of the group that this
	// replica does not know, so that it stays out, or 0.
	Level, UnknownLevel wire.Level
	// AwaitsSync is [Config.AwaitSync].
	AwaitsSync bool
}

// Delivered returns the last op that Ready.Chosen has returned, or that a saved state had applied.
func (c *Core) Delivered() Op { return c.log.delivered }

// Standing returns the promised view and the incarnation.
func (c *Core) Standing() (View, Incarnation) { return c.promised, c.incarnation }

// State returns the current state.
func (c *Core) State() State {
	return State{
		Status: c.status, Promised: c.promised, LastNormal: c.lastNormal,
		Base: c.log.base, Chosen: c.log.chosen, Last: c.log.last(), Oldest: c.log.oldest(), AwaitsSync: c.cfg.AwaitSync, Archived: c.cfg.Archive != nil,
		Incarnation: c.incarnation, Role: c.Role(), Epoch: c.formation.Epoch, Stage: c.formation.Stage, LossEpoch: c.formation.LossEpoch,
		Reads: c.reads.confirmed(), Merged: c.merged, Lost: c.lost(), OtherLayout: c.otherLayout, Forgot: c.forgot,
		Level: c.level.applied, UnknownLevel: c.level.unknown,
	}
}
