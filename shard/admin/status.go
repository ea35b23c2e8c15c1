package admin

import (
	"net/http"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/topology"
)

// NodeStatus is the answer of /status.
type NodeStatus struct {
	Node    string `json:"node"`
	Cluster uint64 `json:"cluster"`
	// Bootstrap is the cluster's bootstrap number, which is the same on all nodes. It is absent
	// until all of them have been started once.
	Bootstrap string `json:"founding,omitempty"`
	// Durability is memory, async or sync.
	Durability string `json:"durability"`
	// Commit is tapir or log.
	Commit string `json:"commit"`
	// Normal: every replica of the node takes part in its shard, and the shard has a leader; see
	// /readyz.
	Normal bool `json:"normal"`
	// Problems are the same as in /readyz.
	Problems  []Problem       `json:"problems,omitempty"`
	Discovery DiscoveryStatus `json:"discovery"`
	Offload   offload.State   `json:"offload"`
	Memory    MemoryStatus    `json:"memory"`
	Replicas  []ReplicaStatus `json:"replicas"`
	// Learners are the replicas that copy a shard, and are no members yet.
	Learners []LearnerStatus `json:"learners,omitempty"`
	Zone     string          `json:"zone,omitempty"`
	// Drained: the node is a member of no shard, and the plan keeps it so.
	Drained bool `json:"drained,omitempty" metric:"node_drained" help:"Whether the node is drained, and has no replicas left."`
	// Loops is the number of goroutines that drive the replicas, without those that start or block.
	Loops int `json:"loops" metric:"loops" help:"Loops that drive the replicas of the node. Each uses at most one core, and a busy one splits."`
	// DiskFree is the room that is left in the data directory, or -1 if that is not known.
	DiskFree int64 `json:"disk_free_bytes" metric:"disk_free_bytes" help:"Free space in the data directory; -1 if it is not known."`
	// DiskReserve is the part of it that the node keeps for starts, deletes and checkpoints.
	DiskReserve int64        `json:"disk_reserve_bytes" metric:"disk_reserve_bytes" help:"Free space that the node keeps for starts, deletes and a checkpoint. It stores no ordinary writes in it."`
	Access      AccessStatus `json:"access"`
	// Backups are the directories into which the node is backed up. BackupAge has their highest age
	// for each mode.
	Backups   []BackupStatus    `json:"backups,omitempty"`
	BackupAge map[string]uint64 `json:"backup_age_seconds,omitempty"`
	// RemovedShards are the shards that the cluster no longer has.
	RemovedShards []topology.ID `json:"removed_shards,omitempty"`
}

// MemoryStatus describes how the node's memory is used, in bytes.
type MemoryStatus struct {
	// Limit is what the node may take; 0 is no limit.
	Limit int64 `json:"limit" metric:"memory_limit_bytes" help:"Memory that the node may take; 0 is no limit."`
	// Data is the memory that the data of its replicas takes, and DataLimit is its limit.
	Data      int64 `json:"data" metric:"memory_data_bytes" help:"Memory that the data of the node's replicas takes."`
	DataLimit int64 `json:"data_limit" metric:"memory_data_limit_bytes" help:"Memory that the data of the node's replicas may take: beyond it writes are refused, but not deletes."`
}

// DiscoveryStatus counts the questions at the node's base port, where clients ask for the layout of
// the cluster.
type DiscoveryStatus struct {
	Answered uint64 `json:"answered" metric:"discovery_answered_total" help:"Questions about the cluster's layout answered at the base port."`
	// Statuses counts the answers to questions about the status of the node.
	Statuses uint64 `json:"statuses" metric:"discovery_statuses_total" help:"Questions of clients about the node's status answered at the base port."`
	// Challenged counts questions without a valid proof of the client's address. The client sends
	// each of them again.
	Challenged uint64 `json:"challenged" metric:"discovery_challenged_total" help:"Questions at the base port without a valid proof of the client's address; the client sends each of them again, with the proof."`
	// WrongPort counts frames that belong at the port of a replica.
	WrongPort uint64 `json:"wrong_port" metric:"discovery_rejected_total,reason=wrong_port"`
	// Rejected counts frames that are malformed or have a wrong MAC, by reason. A client with a
	// wrong key shows here.
	Rejected map[string]uint64 `json:"rejected,omitempty" metric:"discovery_rejected_total" label:"reason" help:"Frames at the base port that were not answered; a client with a wrong key shows here."`
	// Tunnels describes the connections of clients that use only TCP.
	Tunnels transport.GatewayStats `json:"tunnels"`
}

// ReplicaStatus describes one replica. Views and ops are counted from the start of the generation.
type ReplicaStatus struct {
	Shard   topology.ID `json:"shard"`
	Replica uint16      `json:"replica"`
	// Error is why the replica does not answer, if it does not; then nothing else is known.
	Error string `json:"error,omitempty"`
	// Status is normal when the replica takes part in its shard and the shard has a leader.
	// Otherwise it is forming, recovering, changing (its leader), no_leader, no_quorum,
	// rolling_back or reclaiming.
	Status string `json:"status,omitempty"`
	// Protocol is the status of the replica by itself.
	Protocol paxos.Status `json:"-"`
	// Leader is the node that leads the shard, as far as the replica knows.
	Leader       string `json:"leader,omitempty"`
	Generation   uint32 `json:"generation" metric:"generation" help:"Generation of the shard; it rises when the shard goes on after a data loss."`
	View         uint64 `json:"view" metric:"view" help:"View promised, from the start of the generation; it rises with every change of leader."`
	FeatureLevel uint32 `json:"feature_level" metric:"feature_level" help:"Feature level of the shard; it rises when all of its members know a new one."`
	Incarnation  uint32 `json:"incarnation" metric:"incarnation" help:"Starts of the replica on its disk."`
	// Leads: the replica leads the view. Serving: it may also answer clients. Led: it serves, or
	// receives heartbeats from a leader.
	Leads   bool `json:"leads"`
	Serving bool `json:"serving" metric:"replica_serving" help:"Whether the replica leads its shard and may answer clients."`
	Led     bool `json:"led" metric:"replica_led" help:"Whether the shard has a leader, as far as the replica knows."`
	// Copying: the replica receives data that another member has. It may know no leader meanwhile.
	Copying bool `json:"copying,omitempty"`
	// Busy is the share of about the last minute in which the replica's loop has worked.
	Busy float64 `json:"busy" metric:"replica_busy_ratio" help:"Share of about the last minute in which a loop has worked for the replica. It uses at most one core."`
	// MembersMissing counts the members that do not take part, as far as a leader knows.
	MembersMissing int `json:"members_missing" metric:"members_missing" help:"Members of the shard that do not take part, as far as its leader knows."`
	// Lost: the shard has lost its data, and is closed until an operator decides with the command
	// in Decide, or a replica with a copy is back.
	Lost   bool   `json:"lost" metric:"shard_lost" help:"Whether the shard has lost its data and waits for an operator, as far as this replica knows."`
	Decide string `json:"decide,omitempty"`
	// OtherLayout names the nodes whose files lay out the cluster in another way. The replica does
	// not cooperate with them.
	OtherLayout []string `json:"disagrees,omitempty"`
	// TCPBlocked are the nodes that answer by UDP and accept no TCP connections. Large frames are
	// sent to them in datagrams.
	TCPBlocked []string  `json:"tcp_blocked,omitempty"`
	Losses     LossTimes `json:"losses,omitzero"`
	Log        LogStatus `json:"log"`
	// Hash is the digest of the state at log.applied. Two replicas of a shard that have applied the
	// same op have the same hash. With encryption: required it also depends on the replica key.
	Hash         string                 `json:"hash,omitempty"`
	Journal      JournalStatus          `json:"journal,omitzero"`
	Store        mvcc.Stats             `json:"store"`
	Transactions leader.Stats           `json:"transactions"`
	Requests     RequestsStatus         `json:"requests"`
	Reads        paxos.ReadCounts       `json:"reads"`
	Snapshots    replica.SnapshotCounts `json:"snapshots"`
	Frames       FramesStatus           `json:"frames"`
	Transport    transport.Stats        `json:"transport"`
	Offload      offload.ReplicaState   `json:"offload"`
	// Ignored counts messages of the shard that changed nothing, by reason.
	Ignored map[string]uint64 `json:"ignored,omitempty" metric:"messages_ignored_total" label:"reason" help:"Messages of the shard that changed nothing."`
	// Members are the nodes of the shard, by replica number. Configuration counts their changes.
	Members       []string     `json:"members,omitempty" metric:"members" help:"Members of the shard."`
	Configuration uint32       `json:"configuration" metric:"configuration" help:"Number of the shard's list of members; it rises with every change."`
	Change        ChangeStatus `json:"change,omitzero"`
	Slots         SlotsStatus  `json:"slots"`
}

// LossTimes says when a shard has lost data since the node started. A zero time is never.
type LossTimes struct {
	// Last is when the shard last went on after a loss, by itself or by an operator's decision.
	Last time.Time `json:"last,omitzero" metric:"data_loss_timestamp_seconds" help:"When the shard last went on after a data loss, since the node started; 0 is never."`
	// MaySplit is when an operator last accepted a loss at this node, if there are several shards.
	MaySplit time.Time `json:"may_split,omitzero" metric:"accepted_loss_may_split_timestamp_seconds" help:"When an operator last accepted a loss at this node, in a cluster with several shards; 0 is never. That can split transactions."`
}

// LogStatus describes the log of a replica.
type LogStatus struct {
	Base      uint64 `json:"base"`
	Applied   uint64 `json:"applied" metric:"log_applied_op" help:"Last op applied, from the start of the generation."`
	Chosen    uint64 `json:"chosen" metric:"log_chosen_op" help:"Last op known to be chosen, from the start of the generation."`
	Last      uint64 `json:"last" metric:"log_last_op" help:"Last op of the log, from the start of the generation."`
	Bytes     int    `json:"bytes" metric:"log_bytes" help:"Bytes of applied entries that the log still holds."`
	Throttled uint64 `json:"throttled,omitempty" metric:"log_throttled_entries_total" help:"Entries that the leader has logged at a lower rate, because a member was catching up."`
}

// JournalStatus describes the log of a replica on disk. It is empty with durability: memory.
type JournalStatus struct {
	// Complete: if the process ended now, the replica would start again with all of its data.
	Complete bool `json:"complete" metric:"journal_complete" help:"Whether the replica would start again with all of its data if its process ended now."`
	// Unsynced is the age of the oldest write that is not on disk. With durability: async, a power
	// loss would lose it.
	Unsynced wire.Duration `json:"unsynced_ns" metric:"journal_unsynced_seconds" help:"Age of the oldest write that is not on disk; 0 if there is none."`
	// Stalled is for how long a write to the journal's own files has hung or failed, and Failing
	// says which. The node log may still take the newest writes.
	Stalled wire.Duration `json:"stalled_ns" metric:"journal_stalled_seconds" help:"Time for which the present write to the files of the journal has hung or failed; 0 if there is none."`
	Failing bool          `json:"failing,omitempty"`
	// Checkpoint is when the last checkpoint was complete, and Grown is the size of the journal
	// since then.
	Checkpoint      time.Time     `json:"checkpoint,omitzero" metric:"journal_checkpoint_timestamp_seconds" help:"When the last checkpoint was complete; 0 if there is none."`
	CheckpointBytes int64         `json:"checkpoint_bytes" metric:"journal_checkpoint_bytes" help:"Size of the last checkpoint."`
	Grown           int64         `json:"grown_bytes" metric:"journal_grown_bytes" help:"Size of the journal since the last checkpoint."`
	Syncs           uint64        `json:"syncs" metric:"journal_syncs_total" help:"Synced writes (fsync) to the journal."`
	SyncTime        wire.Duration `json:"sync_time_ns" metric:"journal_sync_seconds_total" help:"Time that all synced writes took."`
	LongestSync     wire.Duration `json:"longest_sync_ns" metric:"journal_sync_longest_seconds" help:"Time that the longest synced write took."`
	Failures        uint64        `json:"failures" metric:"journal_failures_total" help:"Writes to the journal that have failed, and were retried."`
	LastFailure     string        `json:"last_failure,omitempty"`
	// SyncTimes is the histogram of the synced writes.
	SyncTimes journal.SyncTimes `json:"-"`
}

// RequestsStatus counts the requests of clients.
type RequestsStatus struct {
	leader.Traffic
	Refused map[string]uint64 `json:"refused" metric:"requests_refused_total" label:"reason" help:"Requests of clients that were not carried out."`
}

// FramesStatus counts frames.
type FramesStatus struct {
	replica.Counters
	// Malformed counts frames that are malformed or have a wrong MAC, by reason.
	Malformed map[string]uint64 `json:"malformed,omitempty" metric:"frames_rejected_total" label:"reason"`
}

func (e *Endpoint) status(r *http.Request) (int, any) { return http.StatusOK, e.describe(r) }

// BackupStatus describes the backups of a node into one directory.
type BackupStatus struct {
	Metadata string `json:"directory"`
	// Mode is follow or once.
	Mode string `json:"mode"`
	// Age is that of the last time that the directory can restore, in seconds.
	Age uint64 `json:"age_seconds" metric:"backup_age_seconds" help:"Age of the last time that a backup directory of the node can restore; mode is follow or once. Absent if no backup has run."`
}
