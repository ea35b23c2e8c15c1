package status

import "github.com/anodekv/anode/internal/wire"

// Node is what a node reports about itself and its replicas. Times are durations, because the clock
// of the client can differ.
type Node struct {
	Name string
	// Age is how old the report is.
	Age wire.Duration
	// Starting: the node has just started, and reads its data. It may report no replicas yet.
	Starting   bool
	Durability string
	// Data is the memory that the data of the node takes, and DataLimit is its limit.
	Data, DataLimit int64
	Problems        []Problem // the worst first
	Silences        []Silence // of all other nodes
	Replicas        []Replica
	// Level is the newest feature level that the node's version of anode knows, and AllowedLevel
	// the newest that its config file allows. Both are 0 if that version cannot change members. It
	// then reports nothing below.
	Level, AllowedLevel uint32
	// Zones lists the zones of the cluster.
	Zones []Zone
	// Plan is the counter of the latest plan that the node knows. Drained are the nodes to which
	// that plan gives no replicas.
	Plan    uint64
	Drained []string
	// MemoryLimit is what the node may take, or 0 for no limit.
	MemoryLimit int64
	// DiskFree is the room that is left in the data directory, or -1 if that is not known.
	DiskFree int64
	Learners []Learner

	// Encryption is off, on or required. It is empty if the node's version does not encrypt.
	Encryption string
	// Logins, FailedLogins and Denials are counted since the node has started.
	Logins, FailedLogins, Denials uint64
	// ClearClients counts the addresses that have sent requests in plaintext in the last minute,
	// unless encryption is off. ClearHosts are some of their hosts.
	ClearClients int
	ClearHosts   []string

	// Cores is how many processors the node uses at most. It is 0 if its version cannot move slots,
	// and reports nothing below.
	Cores int
	// RingFree is the shared memory that is left for further replicas, or -1 for no known limit.
	RingFree int64
	// UnusedCount and UnusedHosts are empty. They keep the positions of the following fields.
	UnusedCount int
	UnusedHosts []string
	// Shares are by shard, once a plan has named slots. They include the shards that it adds.
	Shares []Share
	// LossWindow is the loss window of durability async. It is 0 with any other durability.
	LossWindow wire.Duration
	// Backup is the state of the node's backup: none, recent or stopped. It is empty if that is not
	// known.
	Backup string
	// Clients and BusyKeys have the most load at the shards that the node leads. They are those
	// that the user who asks may know of.
	Clients  []Client
	BusyKeys []BusyKey
	// EncryptionState is [Final] or [Provisional].
	EncryptionState string
	// Handovers are the shards that the node has lately given away for its load, the newest first.
	Handovers []Handover
}

// Handover is a transfer of leadership to another node.
type Handover struct {
	Shard uint32
	To    string
	Why   string
	Ago   wire.Duration
}

// The values of [Node.EncryptionState].
const (
	// Provisional is the state of a node on a new disk that has not asked the other nodes yet.
	Provisional = "provisional"
	// Final is the state of all other nodes.
	Final = "final"
)

// Silence is the time since another node has sent something to this one, or since this one has
// started. Nodes that run send something every second.
type Silence struct {
	Member string
	For    wire.Duration
}

// Problem is a problem of a node, as its admin endpoint reports it.
type Problem struct {
	Cause    string
	Severity string
	// Shard is the affected shard, or -1 if the problem concerns the whole node.
	Shard int64
	// Member is the name of another node that is concerned, or empty.
	Member string
	// For is how long it lasts, or 0 if that is not known.
	For  wire.Duration
	Text string
}

// Replica is the state of one replica.
type Replica struct {
	Shard uint32
	// Status is normal, or why the replica does not take part in its shard: forming, recovering,
	// changing (its leader), lost (its data), differs (its data), starting or stuck (it does not
	// answer its node).
	Status string
	// View is the one in which the replica last took part. A higher one is newer.
	View uint64
	// Serving: the replica leads its shard and answers clients. Led: it serves, or receives
	// heartbeats from the replica with the number Leader.
	Serving bool
	Led     bool
	Leader  uint8
	// Missing are the other members that do not take part, as far as this replica knows. A replica
	// with a leader does not know.
	Missing []Member
	Keys    int64
	Bytes   int64 // of the keys and their newest values
	Traffic Traffic
	// Level is the feature level of the shard.
	Level uint32
	// Members are the nodes of the replica's configuration, to which Leader and Missing refer.
	Members []string
	// Memory is what the data of the replica takes. It counts towards [Node.Data].
	Memory int64
	Change Change
	// Users is a digest of the user records. All shards should have the same.
	Users uint64
	Move  Move
	// Far are the nodes to which a leader does not transfer leadership, because they are far from
	// the other members and no nearer to most clients.
	Far []string
}

// Member is another member of a shard that does not take part.
type Member struct {
	Replica uint8
	Status  string // silent, recovering, outdated or differs
	For     wire.Duration
}

// Traffic counts the requests of clients since the replica started.
type Traffic struct {
	// Reads and Writes count reads and transactions with writes, by how long the answer took. The
	// bounds of the buckets are the same as in the metric anode_request_duration_seconds. Empty
	// buckets at the end are left out. A merged transaction counts once for each part, and a shared
	// read once for each key.
	Reads, Writes []uint64
	// Conflicts counts transactions that were voted down, and Waited the requests that waited for a
	// lock.
	Conflicts, Waited uint64
	// Contended are the keys with the most conflicts and waits, the highest number first.
	Contended []Contended
}

// Contended is a key for which transactions have conflicted or waited.
type Contended struct {
	Key []byte
	// PerMinute is how often that has happened lately.
	PerMinute uint64
}
