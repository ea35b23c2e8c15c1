package replica

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/fitness"
)

// Instant is one reading of the two clocks. Protocols measure time with the boot-time clock. The
// wall clock, in nanoseconds since the Unix epoch, is the source of commit timestamps.
type Instant struct {
	Now  wire.Time
	Wall int64
}

// Engine is the protocol of one replica. It has no clock, network or disk of its own. One goroutine
// calls it. After every step the caller carries out Ready until it reports no more duties.
//
// Package engine implements it. The simulator wraps that engine, and tests replace it.
type Engine interface {
	// Step handles a frame whose cluster, shard and MAC have been checked. It must not keep f.Body.
	// With a [Config.Name], node is the name of the node that has sent a frame for the own shard,
	// and the engine checks the number of the sender itself. Otherwise node is empty.
	Step(t Instant, from wire.Addr, node string, f wire.Frame)
	// RefusePlaintext answers an unencrypted request with a refusal, and changes nothing.
	RefusePlaintext(from wire.Addr, f wire.Frame)
	// Tick passes the time.
	Tick(t Instant)
	// NextDeadline returns when Tick must be called next if no frame arrives. Frames may change it.
	NextDeadline() wire.Time
	// Ready returns what the engine wants done, and what it answers.
	Ready(t Instant) Ready

	// The replica calls these methods once, before the first step.

	// SetRoom sets the function that says, before a large answer is made, whether the network has
	// room for it.
	SetRoom(room func(to wire.Addr, bytes int) bool)
	// SetSecrets sets the keys for encrypted frames. They are nil without a key file.
	SetSecrets(*seal.Keys)
	// SetReadCache sets the cache in which a leader prepares answers for the kernel.
	SetReadCache(*readcache.Cache)
	// SetClaim sets the function that a follower calls before it appends an op that did not come
	// through Acked. It appends the op only if claim returns true.
	SetClaim(claim func(op wire.Op, entry []byte) bool)
	// SetTake sets the function that a follower calls before it records a proposal that did not
	// come through Acked. It records the proposal only if take returns true.
	SetTake(take func(cells []wire.Cell) bool)

	// These methods describe the engine.

	// State is for operators and tests.
	State() State
	// Standing returns the view and this replica's incarnation, which every answer to a client
	// carries.
	Standing() (wire.View, wire.Incarnation)
	// Wall returns the time by the wall clocks of the shard, in nanoseconds since the Unix epoch.
	// Only a leader that serves knows it; others return 0.
	Wall() int64
	// Level returns the feature level of the applied state.
	Level() wire.Level
	// Membership returns the present members of the shard. Ready reports each change.
	Membership() paxos.Membership
	// Fitness returns the measurements by which the shard finds a degraded leader. The replica adds
	// its own to them.
	Fitness() *fitness.Member

	// These methods tell the engine about the load and the network.

	// Late reports by how much an iteration begins after the engine's deadline. The engine does not
	// count that time as the silence of another member.
	Late(t Instant, by wire.Duration)
	// Expect announces a large request. It reports whether the engine needs an iteration first, to
	// warn the other members that it will be silent.
	Expect(t Instant, bytes int) bool
	// SetIdle says whether the loop has time to spare for background work.
	SetIdle(idle bool)
	// SetPathBytes limits log entries to what reaches all other members in one packet. 0 is no
	// limit beyond the configured one.
	SetPathBytes(bytes int)

	// These methods tell the engine about the [Journal].

	// Synced reports, with [Sync], that the log of a view is on disk up to an op.
	Synced(t Instant, view wire.View, op wire.Op)
	// OnDisk reports, with [Async], that the log of a view survives a power loss up to an op.
	OnDisk(t Instant, view wire.View, op wire.Op)
	// DiskLags reports, with [Async], whether a power loss would take more than the loss window. As
	// long as it would, the replica must not acknowledge anything new.
	DiskLags(t Instant, lags bool)

	// These methods share the end of the log with the [Offload].

	// ArmConfig returns what the offload is to be armed with, and whether it may act at all. Ready
	// reports a change.
	ArmConfig() (a paxos.Arm, may bool)
	// Acked handles a frame that the offload has stored and answered in this replica's name: an
	// entry or a proposal.
	Acked(t Instant, f wire.Frame)
	// Drained reports that the offload is fenced, as Ready has asked, and that Acked got all of its
	// frames. acknowledged is when the offload acknowledged last.
	Drained(t Instant, acknowledged wire.Time)
	// RecordClaimed writes the log to the journal, up to the op that is being claimed.
	RecordClaimed(write func(*paxos.JournalRecords) error) error
	// Acks returns the last op of a leader's log, and appends for each replica the last op that it
	// has acknowledged in its view and incarnation, 0 for itself. A replica that does not lead
	// appends nothing.
	Acks(to []wire.Op) (last wire.Op, acks []wire.Op)
}

// Ready is what an engine wants done, in the order of the fields.
type Ready struct {
	// Fence: stop and drain the offload, and call Drained after the duties that follow.
	Fence bool
	// Journal is written to the journal before the promise is saved and anything is sent.
	Journal *paxos.JournalRecords
	// Write: the journal begins to write to the disk now, see [Journal.WriteNow].
	Write bool
	// Persist is a promise that must be on disk before anything is sent.
	Persist *paxos.Promise
	// Freed are cells of proposals that the offload may use again.
	Freed []wire.Cell
	// Ended: the shard's state was given up, and this engine has ended. A new one takes its place,
	// and starts from the promise.
	Ended bool
	// Members is set when the configuration has changed. The numbers in Send refer to it.
	Members *paxos.Membership
	// Left: the shard no longer needs this replica, and this engine has ended.
	Left bool
	// Differs: the replica's data differs from the majority's. It takes no part any more.
	Differs bool
	// Reload: the engine has ended without other duties, see [ErrReload].
	Reload bool
	// Lost: the shard has lost its data and is closed until an operator decides.
	Lost bool
	// OtherLayout has the replicas that have just turned out to have another layout of the cluster.
	OtherLayout []wire.ReplicaID
	// Send has frames for replicas. The bodies of entries do not change before the next Ready.
	Send []paxos.Envelope
	// Arm: arm the offload, or arm it anew, with the engine's ArmConfig.
	Arm bool
	// CrossShard holds frames for replicas of other shards.
	CrossShard []CrossShardMessage
	Replies    []Reply
	// Flush: the messages leave now and not at the end of the iteration, because long work follows.
	Flush bool
	// More: the engine has further duties; call Ready again.
	More bool
	// Unfinished means that the engine does some long work in steps, one in each iteration. The
	// next iteration does not wait for a datagram.
	Unfinished bool
}

// CrossShardMessage is a frame for a replica of another shard.
type CrossShardMessage struct {
	Shard   wire.ShardID
	Replica wire.ReplicaID
	Kind    wire.Kind
	Body    []byte
}

// Reply is a frame for the sender of a request: a client, or a replica of another shard.
type Reply struct {
	To   wire.Addr
	Kind wire.Kind
	Body []byte
	// Ticket comes from the request. The reply is sent under its keys.
	Ticket wire.Ticket
}

// State describes an engine for operators and tests.
type State struct {
	paxos.State
	// Applied is the last op that the state machine has applied.
	Applied wire.Op
	Ignored paxos.Ignored
	// LogBytes is the size of the applied entries that the log still holds.
	LogBytes int
	// Throttled counts the entries that were logged at a lower rate, while a member caught up.
	Throttled uint64
	Snapshots SnapshotCounts
}

// SnapshotCounts counts the snapshots of the state that one replica sent and received.
type SnapshotCounts struct {
	// Taken were sent to other replicas, and Restored replaced this replica's own state. Dropped
	// were incomplete or no longer needed, and Wrong did not match their source.
	Taken    uint64 `json:"taken" metric:"snapshots_total,result=taken" help:"Snapshots of the state: taken for other replicas, restored from other replicas, dropped before they were complete, or rejected as wrong."`
	Restored uint64 `json:"restored" metric:"snapshots_total,result=restored"`
	Dropped  uint64 `json:"dropped" metric:"snapshots_total,result=dropped"`
	Wrong    uint64 `json:"wrong" metric:"snapshots_total,result=wrong"`
	BytesOut uint64 `json:"bytes_out" metric:"snapshot_sent_bytes_total" help:"Bytes of snapshots that were sent."`
	BytesIn  uint64 `json:"bytes_in" metric:"snapshot_received_bytes_total" help:"Bytes of snapshots that were received."`
}
