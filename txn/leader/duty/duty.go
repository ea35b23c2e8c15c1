// Package duty connects the leader of a shard with its parts, such as transaction recovery. A part
// owns its state and never calls the leader. It gets events, reads a [Shard], and returns a [List]
// of duties, which the leader carries out at once and in order.
package duty

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
)

// Shard is what all parts of a leader share. Only the leader sets its fields.
type Shard struct {
	State      *participant.Reader
	Disk       DiskOp
	NotDurable NotDurable
	Others     Others
	// InFlight reports whether a command is proposed and not applied.
	InFlight func(command []byte) bool
}

// DiskOp is the highest op that the disks of a majority hold. If nobody has set it, every applied
// op counts.
type DiskOp struct {
	Set bool
	Op  wire.Op
}

// Covers reports whether no power loss can take an op.
func (d DiskOp) Covers(op wire.Op) bool { return !d.Set || op <= d.Op }

// Others has the requests to the leaders of other shards, in one term.
type Others struct{ *route.Sender }

// Ask sends a request until it is stopped. Its answer may wait for disks.
func (o Others) Ask(now wire.Time, g wire.ShardID, kind wire.Kind, body []byte) *route.Request {
	r := &route.Request{Kind: kind, Shard: o.Shard(g), Body: body, Held: true}
	o.Send(now, r)
	return r
}

// Repeat retransmits a request that a replica has refused.
func (o Others) Repeat(now wire.Time, q *route.Request, by route.Target, reason txn.Reason, view wire.View) {
	if !o.Refused(now, q, by.Replica, &txn.Refusal{Reason: reason, View: view}) {
		o.BackOff(now, q)
	}
}

// Action is a kind of duty.
type Action uint8

// The actions.
const (
	Propose       Action = iota // log a command, unless the same one is in flight
	Reply                       // send an answer
	ReplyFromDisk               // send it when the applied state is on disk
	Hurry                       // ask for the disks to reach the applied state without a pause
	Resume                      // go on with the transactions that a move has held back
)

// Duty is one thing that a leader must do.
type Duty struct {
	Action Action
	To     wire.Addr // of an answer
	Kind   wire.Kind
	Body   []byte
	// Harmless means that a command changes the result of no transaction. Then, if set, goes back
	// to the mover when the command is applied.
	Harmless bool
	Then     func()
}

// List has duties in the order in which they arose.
type List []Duty

// Add appends a duty.
func (l *List) Add(d Duty) { *l = append(*l, d) }

// Propose appends the duty to log a command.
func (l *List) Propose(kind wire.Kind, body []byte) {
	l.Add(Duty{Action: Propose, Kind: kind, Body: body})
}

// Proposes reports whether the list has the duty to log a command.
func (l List) Proposes(command []byte) bool {
	return slices.ContainsFunc(l, func(d Duty) bool {
		return d.Action == Propose && bytes.Equal(participant.Encode(d.Kind, d.Body), command)
	})
}

// Take returns the duties, and leaves the list empty.
func (l *List) Take() (all List) {
	all, *l = *l, nil
	return all
}
