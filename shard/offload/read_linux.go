package offload

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/paxos"
)

// The methods in this file are those by which a leader lets the programs answer reads.

var _ readcache.Kernel = (*Replica)(nil)

// BeginReads lets the programs answer reads with the entries of a new generation.
func (l *Replica) BeginReads(view wire.View, incarnation wire.Incarnation) (table *readcache.Table, g readcache.Generation, err error) {
	a := paxos.Arm{View: view, Leader: l.fixed.Self, Vector: make([]wire.Incarnation, len(l.peers))}
	a.Vector[a.Leader] = incarnation
	c := l.config(&a)
	c.AnswerBytes = l.device.network.Load().in.MTU - l.headers
	err = l.begin(func() (err error) {
		table, g, err = l.slot.BeginReads(c)
		return err
	})
	return table, g, err
}

// ExtendReads sets the deadlines of the reads, and the clocks for their answers.
func (l *Replica) ExtendReads(t readcache.Times) {
	if l.slot != nil {
		l.slot.ExtendReads(t)
	}
}

// EndReads ends the generation of the reads.
func (l *Replica) EndReads() {
	if l.slot != nil {
		l.slot.EndReads()
	}
}
