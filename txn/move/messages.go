// Package move has the messages and the replicated state with which hash slots move between shards.
// Package participant applies the commands, and package mover drives a move. docs/design/slots.md
// explains the protocol. The package does no I/O.
//
// The types are encoded as arrays, in logs, snapshots and frames. New fields go at the end.
//
// # Copies
//
// A move takes an eighth of the shard and at least 256 MiB, or less if memory is short. A slot is
// never divided, so a move can be larger. A batch has 1 MiB.
//
// The list of written keys is in the memory of the source's leader. So it has no limit that a large
// transaction could exceed, as the history for watches has. The price is that a new leader of the
// source begins the copy again, as a new attempt. A new leader of the target goes on.
//
// A batch counts only if it is the next one of the present attempt, and the first one only if the
// target has no key in the slots. The target remembers the last move that it has taken from each
// shard, so no late batch overwrites what clients wrote. It drops a copy after 10 s of silence.
//
// Before its Release a move is cancelled if the plan changes, if the Release or a batch waits for
// 10 s, or if the target refuses a batch for 40 s. The next move has half of the slots if the
// target had too little free memory.
//
// After a move, the source keeps the keys for 30 s, like old versions. It deletes them earlier if
// it has given up that time anyway, or if no snapshot read is open and the memory or the slots are
// needed. So a dump spans a move, or holds back a later one.
package move

import (
	"fmt"
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
)

// Action is what a [Step] does.
type Action uint8

const (
	// Offer begins a move of Slots to Target. If one is open, it begins another attempt of it.
	Offer Action = iota + 1
	// Release ends the source's ownership. The target has Batches, with the writes up to Op, and
	// the user records with the digest Users.
	Release
	// Finish ends a move that the target has taken. It has said so at its Op and Time.
	Finish
	// Cancel ends a move before its Release.
	Cancel
	// TakeBack ends a released move whose target was removed without having taken it.
	TakeBack
	// Drop makes a target give up its copy.
	Drop
	// Retire ends the sessions of a shard without slots, and removes it if no record is left.
	Retire
)

// Step is a command of leaders. It has no effect unless Attempt is the present one, or 0 for none.
type Step struct {
	Action  Action
	Attempt wire.Op
	Target  wire.ShardID
	Slots   slots.Set
	Batches uint64
	Op      wire.Op
	Time    txn.Timestamp
	Users   uint64
}

// Load is a batch that a source sends, and the command with which its target logs it.
type Load struct {
	Source, Target wire.ShardID
	// Move and Attempt are those of [Outgoing]. Number counts the batches of an attempt, from 0.
	Move, Attempt wire.Op
	Number        uint64
	Slots         slots.Set
	// Released is the op of the Release, or 0. Time is its time, and before that the source's
	// clock.
	Released wire.Op
	Time     txn.Timestamp
	// Last: the copy is complete, and the target takes the slots. Cancelled: it can drop the copy.
	Last, Cancelled bool
	// Watched: clients watch the source, so the target needs its full history.
	Watched bool
	Keys    []Key
	// Gate is that of the source. The target takes it with the slots.
	Gate gate.Gate
}

// Check returns why a shard can never load the batch, or nil.
func (m *Load) Check(target wire.ShardID) error {
	if m.Target != target || m.Source == target || !m.Slots.Valid() || m.Last && m.Released < m.Move || m.Time == math.MaxInt64 {
		return fmt.Errorf("the batch belongs to no move to %v", target)
	}
	for i := range m.Keys {
		if k := &m.Keys[i]; len(k.Key) > txn.MaxKeyBytes || !m.Slots.HasKey(k.Key) || k.Time > m.Time || k.Expires < 0 {
			return fmt.Errorf("key %.64q does not belong to its batch", k.Key)
		}
	}
	return nil
}

// Key is the newest version of a key.
type Key struct {
	Key, Value []byte
	Deleted    bool
	// Time is that of its commit. Expires is a time of day, and comes from a time to live if
	// Steady.
	Time, Expires txn.Timestamp
	Steady        bool
}

// Verdict is what a target says about a batch.
type Verdict uint8

const (
	// Next: the batch continues the copy, and has to be logged.
	Next Verdict = iota + 1
	// Loaded: the target has the batch.
	Loaded
	// Taken: the target has become the owner by this move.
	Taken
	// Missing: the target lacks earlier batches, so the copy has to begin again.
	Missing
	// Busy: the target cannot begin the copy yet.
	Busy
	// Full: the target has no room for the batch.
	Full
)

// LoadReply answers a [Load] from the disks of the target. It has a reason or a verdict.
type LoadReply struct {
	Attempt wire.Op
	Number  uint64
	Reason  txn.Reason
	View    wire.View
	Verdict Verdict
	// Detail explains Busy and Full.
	Detail string
	// Op and Clock describe the applied state. Users is the digest of its user records.
	Op    wire.Op
	Clock txn.Timestamp
	Users uint64
}

// Purge is a command of leaders. It gives up reads of the past up to Through, and deletes some of
// the keys that the shard neither owns nor needs.
type Purge struct{ Through txn.Timestamp }

// Survey asks a shard which slots it has, for a shard that has lost data. It is also the command
// that fences the asker: whatever that has said before its op Fence no longer counts.
type Survey struct {
	From, Of wire.ShardID
	Fence    wire.Op
	Nonce    uint64
}

// SurveyReply answers a [Survey] from the disks of the shard. It has a reason or a claim.
type SurveyReply struct {
	Nonce  uint64
	Reason txn.Reason
	View   wire.View
	Claim  Claim
}

// Own is a command of leaders. It ends the doubt about a shard's slots after a loss of data. It has
// no effect unless Version and Surveys are still those of the state.
type Own struct {
	Version wire.Op
	Surveys uint64
	// Unchanged: no slot has ever moved. The other fields are empty.
	Unchanged bool
	Slots     slots.Set
	Peers     []Peer
	// Clock is the latest one of all shards.
	Clock txn.Timestamp
}

// The encodings of the messages.
var (
	StepBody        = wire.Define[Step](wire.KindMove)
	LoadBody        = codec.Define(wire.KindLoad, (*Load).fields)
	LoadReplyBody   = wire.Define[LoadReply](wire.KindLoadReply)
	PurgeBody       = wire.Define[Purge](wire.KindPurge)
	SurveyBody      = wire.Define[Survey](wire.KindSurvey)
	SurveyReplyBody = wire.Define[SurveyReply](wire.KindSurveyReply)
	OwnBody         = wire.Define[Own](wire.KindOwn)
	AddShardBody    = wire.Define[metadata.Addition](wire.KindAddShard)
)

func (m *Load) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(12, m.Gate != gate.Gate{})
	codec.Uint(&c, &m.Source)
	codec.Uint(&c, &m.Target)
	codec.Uint(&c, &m.Move)
	codec.Uint(&c, &m.Attempt)
	codec.Uint(&c, &m.Number)
	codec.List(&c, (*[]slots.Range)(&m.Slots), rangeFields)
	codec.Uint(&c, &m.Released)
	codec.Int(&c, &m.Time)
	c.Bool(&m.Last)
	c.Bool(&m.Cancelled)
	c.Bool(&m.Watched)
	codec.List(&c, &m.Keys, (*Key).fields)
	if optional > 0 {
		c.Nested(m.Gate.Fields)
	}
	return c.End()
}

func rangeFields(r *slots.Range, c codec.Coder) []byte {
	c.Struct(2)
	codec.Uint(&c, &r.From)
	codec.Uint(&c, &r.To)
	return c.End()
}

func (k *Key) fields(c codec.Coder) []byte {
	c.Struct(6)
	c.Bytes(&k.Key)
	c.Bytes(&k.Value)
	c.Bool(&k.Deleted)
	codec.Int(&c, &k.Time)
	codec.Int(&c, &k.Expires)
	c.Bool(&k.Steady)
	return c.End()
}
