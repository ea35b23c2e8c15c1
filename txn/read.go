package txn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// A read of keys, from the client's transaction to the leader and back. docs/recipes.md says how to
// add an option.

// KeyRead is a read of keys. A transaction fills it, and the layers below pass it on unchanged.
type KeyRead struct {
	Keys [][]byte
	ReadOptions
}

// ReadOptions say how keys are read. The zero value reads the newest committed values. If a
// prepared transaction writes a key, the read waits for its outcome.
type ReadOptions struct {
	// Time, if not zero, requests the values at that time. The shard replies when its clock has
	// passed the time and no earlier transaction is pending. It refuses the request if it has
	// collected the versions of that time. Such a read needs no read-index, because the past is the
	// same in every log.
	Time Timestamp
	// TimeOfDay means that Time was read from a clock. Otherwise it is the time of a commit. The
	// difference matters if the shard's clock was ahead of the wall clocks, because its commit
	// timestamps are then later than the time of day.
	TimeOfDay bool

	// Linearizable makes the leader confirm its leadership after the request has arrived
	// (read-index). Reads inside a transaction do not need it, because the commit validates them.
	Linearizable bool

	// ForUpdate marks the first read of a transaction that may write the keys. If they are
	// contended, the leader reserves them for one such read after the other, the highest Age first.
	// Age is the time since the first attempt of the transaction began.
	ForUpdate bool
	Age       wire.Duration
	// Pipeline is the rank of a pipelined turn whose uncommitted values the read accepts, or 0. See
	// docs/design/hot-keys.md.
	Pipeline uint64

	// Shared means that the keys belong to several callers. The leader skips those that are locked
	// or too large, and, unless the read is linearizable, those that are contended.
	Shared bool
	// Versions asks for the versions of the keys, see [Require].
	Versions bool

	// The following options act within the client, and are not sent.

	// ConfirmLater lets the read end before followers have confirmed the leader. The caller must
	// wait for them before it skips a validation.
	ConfirmLater bool
	// Turn is the rank of the turn in which the transaction runs, or 0.
	Turn uint64
	// Alone keeps a read that may wait for a lock out of the requests of other callers.
	Alone bool
	// NeedsClock keeps the read from the leader's kernel, whose answers have no timestamps.
	NeedsClock bool
}

// Effective returns the options without those that others override. A read of the past needs
// neither a proof nor a place in line, and a pipelined turn provides both.
func (o *ReadOptions) Effective() ReadOptions {
	e := *o
	if e.Time != 0 {
		e.Pipeline = 0
	} else {
		e.TimeOfDay = false
	}
	if e.Time != 0 || e.Pipeline != 0 {
		e.Linearizable, e.ForUpdate, e.Age = false, false, 0
	}
	return e
}

// MayShare reports whether the keys can be read by a request that serves other callers, too.
func (o *ReadOptions) MayShare() bool {
	return o.Time == 0 && o.Pipeline == 0 && !o.Versions && (!o.Alone || o.ForUpdate)
}

// MayCache reports whether the leader's kernel can answer the read. The kernel cannot see options,
// so it has only the present value of one key.
func (r *KeyRead) MayCache() bool {
	return len(r.Keys) == 1 && r.Time == 0 && r.Pipeline == 0 && !r.ForUpdate && !r.Shared && !r.Versions && !r.NeedsClock
}

// Envelope is what a coordinator adds to a read for one shard.
type Envelope struct {
	// Ownership is the ownership version that the client knows of the shard. If the shard's slots
	// have changed since, the request is refused with [ReasonWrongShard].
	Ownership wire.Op
	// Restore is the number of the restore that sends the request, or 0 from any other client.
	Restore uint64
	// Asks means that the client asks the followers itself, so the leader may answer without a
	// read-index round. It says in the Terms of its reply whether it has done so.
	Asks bool
	// Small means that the client counts the read among its small calls, which must not wait behind
	// it. So a leader that has no room for a large answer refuses it, with [Refusal.AnswerBytes].
	Small bool
	// Cache is not zero if the client can use the answers of the leader's kernel for this read.
	// Package txn/fastpath has the values.
	Cache uint8
}

// KeysRequest asks a leader for the values of keys.
type KeysRequest struct {
	// Nonce identifies the request. The reply echoes it.
	Nonce uint64
	KeyRead
	Envelope
}

func (m *KeysRequest) body() ReadRequest {
	return ReadRequest{
		Nonce: m.Nonce, Keys: m.Keys,
		Time: m.Time, TimeOfDay: m.TimeOfDay, Linearizable: m.Linearizable,
		ForUpdate: m.ForUpdate, Age: m.Age, Turn: m.Pipeline, Shared: m.Shared, Versions: m.Versions,
		Ownership: m.Ownership, Restore: m.Restore, Asks: m.Asks, Small: m.Small, Cache: m.Cache,
	}
}

func (r *ReadRequest) keysRequest() KeysRequest {
	options := ReadOptions{
		Time: r.Time, TimeOfDay: r.TimeOfDay, Linearizable: r.Linearizable,
		ForUpdate: r.ForUpdate, Age: r.Age, Pipeline: r.Turn, Shared: r.Shared, Versions: r.Versions,
	}
	return KeysRequest{
		Nonce: r.Nonce, KeyRead: KeyRead{r.Keys, options},
		Envelope: Envelope{Ownership: r.Ownership, Restore: r.Restore, Asks: r.Asks, Small: r.Small, Cache: r.Cache},
	}
}

// ReadRequest is the layout of each [ReadMessage] on the wire. Its fields are positional, so a new
// one comes last. Only [AppendRead] and [ReadDecoder] give them a meaning.
type ReadRequest struct {
	Nonce           uint64
	Keys            [][]byte
	Linearizable    bool
	Time            Timestamp
	TimeOfDay       bool
	ForUpdate       bool
	Age             wire.Duration
	Shared          bool
	Ownership       wire.Op
	Purpose         uint8
	Turn            uint64 // of a read of keys: its Pipeline
	Stable, Written []Range
	Asks            bool
	Small           bool
	Announced       []Write
	Cache           uint8
	Restore         uint64
	Versions        bool
}

func (r *ReadRequest) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(8, r.Ownership != 0, r.Purpose != 0, r.Turn != 0, len(r.Stable) > 0, len(r.Written) > 0, r.Asks, r.Small, len(r.Announced) > 0, r.Cache != 0, r.Restore != 0, r.Versions)
	codec.Uint(&c, &r.Nonce)
	c.BytesList(&r.Keys)
	c.Bool(&r.Linearizable)
	codec.Int(&c, &r.Time)
	c.Bool(&r.TimeOfDay)
	c.Bool(&r.ForUpdate)
	codec.Int(&c, &r.Age)
	c.Bool(&r.Shared)
	if optional > 0 {
		codec.Uint(&c, &r.Ownership)
	}
	if optional > 1 {
		codec.Uint(&c, &r.Purpose)
	}
	if optional > 2 {
		codec.Uint(&c, &r.Turn)
	}
	if optional > 3 {
		codec.List(&c, &r.Stable, (*Range).fields)
	}
	if optional > 4 {
		codec.List(&c, &r.Written, (*Range).fields)
	}
	if optional > 5 {
		c.Bool(&r.Asks)
	}
	if optional > 6 {
		c.Bool(&r.Small)
	}
	if optional > 7 {
		codec.List(&c, &r.Announced, (*Write).fields)
	}
	if optional > 8 {
		codec.Uint(&c, &r.Cache)
	}
	if optional > 9 {
		codec.Uint(&c, &r.Restore)
	}
	if optional > 10 {
		c.Bool(&r.Versions)
	}
	return c.End()
}

// Value is the result for one key. At is the position at which the value was written, or the
// position of the read if the key was absent.
type Value struct {
	Found   bool
	At      Position
	Value   []byte
	Expires Timestamp // 0 is never
	// Version is set if the read has asked for it, and the value is committed. On the wire it is in
	// the Versions of the [ReadReply].
	Version Timestamp `codec:"-"`
}

// ReadReply answers a [KeysRequest] with one value per key, in the same order.
type ReadReply struct {
	Nonce  uint64
	Values []Value
	// Applied is the last op that the leader has applied. No op after Changed has written or
	// deleted one of the keys. Both are 0 for reads of the past. Applied is also 0 if a value is
	// uncommitted, or not yet on the disks of all shards that its transaction wrote. The client
	// must then validate the read.
	Applied, Changed wire.Op
	// Skipped has the bit 1<<i if the value of key i of a shared read is missing.
	Skipped uint64
	// Unused keeps the places of the following fields, because the encoding is positional.
	Unused bool
	// Granted: the client has the turn for which it has asked, or a reservation. For a user who may
	// not read all keys, Stable has the ranges of the request that it may read.
	Granted bool
	Stable  []Range
	// Terms say which followers can confirm the leader's answers, and whether they still have to
	// confirm this one. A client that never sets Asks can ignore them.
	Terms []byte
	// Uncommitted has the bit 1<<i if value i is only announced. It has no position.
	Uncommitted uint64
	// Cache offers the answers of the leader's kernel to a client that has asked for them.
	Cache []byte
	// Versions has the [Timestamp] of each value if the request has asked for that. It is 0 for a
	// key that is absent or only announced.
	Versions []int64
	// The values were true from the commit timestamp Written to the shard's Clock, even if the
	// leader was deposed. Both are 0 for reads of the past, and from a node that is not upgraded.
	Written, Clock Timestamp
}

// Value returns all that the reply says about key i.
func (r *ReadReply) Value(i int) Value {
	v := r.Values[i]
	if i < len(r.Versions) {
		v.Version = Timestamp(r.Versions[i])
	}
	return v
}

func (v *Value) fields(c codec.Coder) []byte {
	c.Struct(4)
	c.Bool(&v.Found)
	c.Nested(v.At.fields)
	c.Bytes(&v.Value)
	codec.Int(&c, &v.Expires)
	return c.End()
}

func (r *ReadReply) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(6, r.Granted, len(r.Stable) > 0, len(r.Terms) > 0, r.Uncommitted != 0, len(r.Cache) > 0, len(r.Versions) > 0, r.Written != 0, r.Clock != 0)
	codec.Uint(&c, &r.Nonce)
	codec.List(&c, &r.Values, (*Value).fields)
	codec.Uint(&c, &r.Applied)
	codec.Uint(&c, &r.Changed)
	codec.Uint(&c, &r.Skipped)
	c.Bool(&r.Unused)
	if optional > 0 {
		c.Bool(&r.Granted)
	}
	if optional > 1 {
		codec.List(&c, &r.Stable, (*Range).fields)
	}
	if optional > 2 {
		c.Bytes(&r.Terms)
	}
	if optional > 3 {
		codec.Uint(&c, &r.Uncommitted)
	}
	if optional > 4 {
		c.Bytes(&r.Cache)
	}
	if optional > 5 {
		c.IntList(&r.Versions)
	}
	if optional > 6 {
		codec.Int(&c, &r.Written)
	}
	if optional > 7 {
		codec.Int(&c, &r.Clock)
	}
	return c.End()
}
