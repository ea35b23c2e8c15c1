package paxos

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/paxos/fitness"
)

// Message is a frame from another replica of the group.
type Message struct {
	wire.Frame
	// Acked marks an Accept that the offload has already stored and acknowledged.
	Acked bool
	// From is the name of the node whose address the frame came from. A core with a [Config.Name]
	// checks Header.Sender against it, so its owner admits the frames of all nodes. If it is empty,
	// the owner has checked the sender.
	From string
}

// Envelope is a frame to another replica, or to [Everyone]. Its body must not be modified.
type Envelope struct {
	To    ReplicaID
	Frame wire.Frame
	// Node is the name of the receiver's node if To is [Guest].
	Node string
}

// Heartbeat shows the followers that their leader is alive. Header.Op is the last op of its log,
// Header.Chosen its chosen op.
type Heartbeat struct {
	// Nonce is copied into the echo. It grows with every heartbeat of a view.
	Nonce uint64
	// Start is the last op of the log with which the view began.
	Start  Op
	Vector []Incarnation
	// Claims has the last op that each replica holds in this view, as far as the leader knows.
	Claims []Op
	// Wall is the leader's own wall clock.
	Wall int64
	// Write asks the followers to write their logs to disk up to this op, and then to send their
	// echoes again. 0 asks for nothing.
	Write Op
	// Patience is by how much timeouts are longer while the group has large work.
	Patience Duration
	// Odd has a bit for each follower whose state differs from the majority's. It refers to the
	// incarnations in Vector.
	Odd uint16
	// Findings name the members that would serve badly.
	Findings fitness.Findings
	// Spared has the followers that need not store entries if they have no room, see space.go.
	// DataBytes is the size of the leader's data.
	Spared    fitness.Set
	DataBytes int64
}

// Echo answers a [Heartbeat]. Only a follower in status Normal in that view sends it. Header.Op is
// the last op of its log, and is acknowledged.
type Echo struct {
	Nonce uint64
	// Lease is the length of the lease that the sender grants with its acknowledgements, or 0.
	Lease Duration
	// Wall is the sender's wall clock, in nanoseconds since the Unix epoch.
	Wall int64
	// MemoryLimit is how many bytes the group's data may take on the sender's node; 0 is no limit.
	MemoryLimit int64
	// Level is the newest feature level that the sender knows and allows.
	Level wire.Level
	// Async: the sender acknowledges entries before its disk has them. OnDisk is then the last op
	// of this view that its disk has.
	Async  bool
	OnDisk Op
	// Behind: the sender is not in step with the group.
	Behind bool
	// Digest is the digest of the sender's state after the op Applied.
	Applied Op
	Digest  uint64
	// Report says how well the sender would serve.
	Report fitness.Report
	// DiskRoom and LaterRoom are those of the sender's [Space]; 0 is no limit.
	DiskRoom, LaterRoom int64
}

// Ask asks whether the receiver has a leader. It binds nobody, and has the purpose of Raft's
// PreVote. With an even nonce it is a probe, which only measures the link.
type Ask struct {
	Nonce uint64
	// Stops is the turn in which the sender is to stop, or 0; see [Core.Stop].
	Stops uint32
}

// Answer answers an [Ask], or a message of an outdated view. Header.View is the promised view.
type Answer struct {
	// Nonce is copied from the Ask, or 0.
	Nonce uint64
	// HasLeader: the sender leads, or has recently heard from a leader.
	HasLeader bool
	// Stops is the turn in which the sender is to stop, or 0.
	Stops uint32
}

// Suspect reports that the sender has promised Header.View (StartViewChange in VR).
type Suspect struct {
	Vector []Incarnation
	// Claims has what each replica has claimed to hold, as far as the sender knows. See
	// forgotten.go.
	Claims []Claim
	// Resigned is one more than the view that the sender has led if it transfers leadership, and
	// otherwise 0.
	Resigned View
}

// ViewChange is a vote for Header.View, sent to its leader (DoViewChange in VR). The sender's log
// ends at Header.Op, and is known to be chosen up to Header.Chosen. LastNormal is the last view in
// which the sender's status was Normal.
type ViewChange struct {
	LastNormal View
	Vector     []Incarnation
	Wall       int64   // see [Echo]
	Claims     []Claim // see [Suspect]
	// Proposals are the commands that the sender has recorded in the view LastNormal, see
	// proposals.go. Recorded has the time of each.
	Proposals [][]byte
	Recorded  []int64
}

// NewView opens Header.View with a log that ends at Header.Op (StartView in VR).
type NewView struct{ Vector []Incarnation }

// Purpose tells why a replica copies log entries.
type Purpose uint8

const (
	// Collect: a new leader copies the best log of its voters.
	Collect Purpose = iota + 1
	// Install: a replica copies the log of the leader of Header.View.
	Install
	// Extend: a follower in status Normal lacks many entries, or some that its leader has dropped.
	Extend
	// Learn: a replica copies chosen entries from one that it knows by name, see learner.go.
	Learn
)

// Fetch asks for the entries after Header.Op. If the source no longer holds them, it sends a
// snapshot.
type Fetch struct {
	Purpose Purpose
	// At is the op of a snapshot that was received in part, or 0. Offset is the number of bytes
	// received. Cursor is the position that the source reported last, and Skip the number of bytes
	// received after it.
	At     Op
	Offset uint64
	Cursor []byte
	Skip   int
	// Room is the free memory of the sender, see [Core.SetRoom].
	Room int64
	// Node, if set, names the node that is asked for chosen entries. Another node may have its
	// address by now.
	Node string
}

// Entries carries the entries that follow Header.Op.
type Entries struct {
	Purpose Purpose
	Bodies  [][]byte
	// Left is the largest number of datagrams of this burst that follow.
	Left int
}

func (e *Entries) fields(c codec.Coder) []byte {
	c.Struct(3)
	codec.Uint(&c, &e.Purpose)
	c.BytesList(&e.Bodies)
	codec.Int(&c, &e.Left)
	return c.End()
}

// SnapshotChunk carries a part of the snapshot at Header.Op: the bytes from Offset on.
type SnapshotChunk struct {
	Purpose Purpose
	// From is the requested offset, at which the burst begins.
	From   uint64
	Offset uint64
	Data   []byte
	// Left is how many datagrams of this burst follow. The last one contains the cursor for the
	// next request, or marks the end of the snapshot.
	Left int
	Next []byte
	Last bool
	// Size is about how many bytes the snapshot has. Only its first part tells that.
	Size int
}

func (b *SnapshotChunk) fields(c codec.Coder) []byte {
	c.Struct(8)
	codec.Uint(&c, &b.Purpose)
	codec.Uint(&c, &b.From)
	codec.Uint(&c, &b.Offset)
	c.Bytes(&b.Data)
	codec.Int(&c, &b.Left)
	c.Bytes(&b.Next)
	c.Bool(&b.Last)
	codec.Int(&c, &b.Size)
	return c.End()
}

// appendSnapshotChunk is like snapshotBody.Append, but does not move b to the heap.
func appendSnapshotChunk(dst []byte, b *SnapshotChunk) []byte { return b.fields(codec.To(dst)) }

// Recover asks for the state of the group. Header.View is the highest view that the sender has ever
// promised, or heard of since it started. It waits for the leader of that view or of a later one,
// so the other members must learn the view.
type Recover struct {
	Nonce  uint64
	Vector []Incarnation
}

// RecoverReply answers a [Recover]. Only a replica in status Normal in Header.View sends it.
// Header.Op is the last op of its log.
type RecoverReply struct {
	Nonce  uint64
	Vector []Incarnation
	// Level is the feature level of the sender's state.
	Level wire.Level
}

// Message bodies. Accepted, Gap, ReadIndexProbe and ReadIndexReply have none.
var (
	batchBody        = codec.Define(wire.KindAccept, (*Batch).fields)
	heartbeatBody    = codec.Define(wire.KindHeartbeat, (*Heartbeat).fields)
	echoBody         = codec.Define(wire.KindEcho, (*Echo).fields)
	askBody          = wire.Define[Ask](wire.KindAsk)
	answerBody       = wire.Define[Answer](wire.KindAnswer)
	suspectBody      = wire.Define[Suspect](wire.KindSuspect)
	viewChangeBody   = wire.Define[ViewChange](wire.KindViewChange)
	newViewBody      = wire.Define[NewView](wire.KindNewView)
	fetchBody        = wire.Define[Fetch](wire.KindFetch)
	entriesBody      = codec.Define(wire.KindEntries, (*Entries).fields)
	snapshotBody     = codec.Define(wire.KindSnapshot, (*SnapshotChunk).fields)
	recoverBody      = wire.Define[Recover](wire.KindRecover)
	recoverReplyBody = wire.Define[RecoverReply](wire.KindRecoverReply)
)
