package conn

import (
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/watch"
)

// Kind says what a call asks of the coordinator.
type Kind uint8

// The kinds of calls.
const (
	Read Kind = iota
	Scan
	Commit
	Timestamp // a timestamp for a snapshot
	Outcome
	Watch // a round of a watch
	Users
	Gate
	NextLayout // it waits for another layout
	Turn
	verdict // see [Conn.Confirmed]
)

// Call is one operation of one goroutine. Take it from [Conn.NewCall], and set the fields of its
// kind. It belongs to the connection during [Conn.Do], with all that it refers to.
type Call struct {
	How     ReadOptions        // of Read; ConfirmLater and During also of Scan
	Keys    [][]byte           // of Read
	Pages   []coordinator.Page // of Scan
	Work    txn.Work           // of Commit
	Scanned []coordinator.Part // of Commit: the ranges that the transaction has read
	Stamped bool               // of Commit: the caller wants its stamp
	Counter string             // of Commit: a contended key to which it adds, or ""
	Turn    *turn.Request      // of Turn, or the one in which a Commit or a Timestamp is made
	Round   []watch.Request    // of Watch
	Users   *UsersCall         // of Users
	Gate    *GateCall          // of Gate
	Shards  []wire.ShardID     // of Timestamp
	ID      txn.ID             // of Outcome
	// InTurn means that the caller of a Turn has one already, so others may wait for it.
	InTurn bool
	// KeepsAlive means that the call renews a lock, or the like. It waits only behind such calls.
	KeepsAlive bool
	// Layout is the one in which the call was made. If any will do, it is nil until the start.
	Layout *slots.Layout

	// Done is the result. Its list of values is reused after [Conn.Release].
	Done coordinator.Completion

	kind       Kind
	doubt      fastpath.Doubt // of verdict
	text       []byte         // memory of the keys above
	values     []txn.Value    // memory of Done.Values
	token      uint64         // identifies the call to the coordinator
	completed  chan struct{}  // has a buffer of one
	stage      stage
	cancelled  bool  // its caller has left, so it is not sent again
	retried    bool  // an outage has ended an earlier attempt
	only       bool  // it has found the client idle, so it has nothing to share
	prev, next *Call // in the list of its stage

	demand
	place
}

// stage says where a call is during [Conn.Do]. The connection's mu protects it.
type stage uint8

const (
	queued   stage = iota // the loop has not seen it
	waiting               // for admission
	running               // the coordinator has it
	answered              // it has its result, and its caller is woken after the next requests have left
	returned              // its caller has the signal
)

// ReadOptions say which version of the keys to read.
type ReadOptions struct {
	Linearizable bool // the current one
	// ConfirmLater means that the caller passes the Doubt of the result to [Conn.Confirmed], before
	// it relies on Consistent or Span.
	ConfirmLater bool
	// ForUpdate and Age are those of [txn.ReadRequest].
	ForUpdate bool
	Age       wire.Duration
	Alone     bool          // it shares no request, because it may wait for a lock
	Turn      uint64        // the rank of a pipelined turn whose uncommitted values it takes, or 0
	During    uint64        // the rank of the turn in which its transaction runs, or 0
	At        txn.Timestamp // 0 is the present
	// TimeOfDay means that At was read from a clock. Otherwise it is the time of a commit.
	TimeOfDay bool
	// Versions asks for the versions of the keys, too. Such a read shares no request.
	Versions bool
}

// request returns the options as those of a request.
func (how *ReadOptions) request() *txn.ReadRequest {
	switch {
	case how.At != 0:
		return &txn.ReadRequest{Time: how.At, TimeOfDay: how.TimeOfDay}
	case how.Turn != 0:
		return &txn.ReadRequest{Turn: how.Turn}
	}
	return &txn.ReadRequest{Linearizable: how.Linearizable, ForUpdate: how.ForUpdate, Age: how.Age}
}

// UsersCall is a request for a page of user records, or with records to store.
type UsersCall struct {
	Shard wire.ShardID
	Page  perm.UsersRequest
	Reply perm.UsersReply
	Set   []perm.Encoded
}

// GateCall has the arguments and results of [coordinator.SetGate].
type GateCall struct {
	Shard         wire.ShardID
	Restore       uint64
	Closed        bool
	Wanted, After gate.Gate
}

// Key returns a copy of a key in the memory of the call. text may move when it grows. The keys
// before keep the old memory.
func (k *Call) Key(key string) []byte {
	from := len(k.text)
	k.text = append(k.text, key...)
	return k.text[from:len(k.text):len(k.text)]
}

// Grow makes room for the bytes of some keys, and for some reads and writes.
func (k *Call) Grow(keyBytes, reads, writes int) {
	k.text = slices.Grow(k.text, keyBytes)
	k.Work.Reads = slices.Grow(k.Work.Reads, reads)
	k.Work.Writes = slices.Grow(k.Work.Writes, writes)
}

// Age returns the time since a call has started, or has begun to wait.
func (c *Conn) Age(k *Call) wire.Duration { return c.Now().Sub(k.started) }
