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

// Call is one operation of one goroutine. Take it from [Conn.NewCall], and fill the field of its
// kind. It belongs to the connection during [Conn.Do], with all that it refers to.
type Call struct {
	Read      txn.KeyRead
	Scan      coordinator.Scan
	Commit    coordinator.Commit
	Timestamp coordinator.Timestamp
	Outcome   txn.ID
	Watch     []watch.Request
	Users     *UsersCall
	Gate      *GateCall
	Turn      TurnCall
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

// TurnCall is a request for a turn.
type TurnCall struct {
	*turn.Request
	// Nested means that the caller has a turn already, so others may wait for it.
	Nested bool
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
	k.Commit.Work.Reads = slices.Grow(k.Commit.Work.Reads, reads)
	k.Commit.Work.Writes = slices.Grow(k.Commit.Work.Writes, writes)
}

// Age returns the time since a call has started, or has begun to wait.
func (c *Conn) Age(k *Call) wire.Duration { return c.Now().Sub(k.started) }
