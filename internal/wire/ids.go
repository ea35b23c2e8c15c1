package wire

import (
	"net/netip"
	"strconv"
)

// Identifiers in a header. They are distinct types, so that a view cannot be passed for an op.
type (
	// ClusterID identifies a cluster. Frames of other clusters are rejected.
	ClusterID uint64
	// ShardID identifies a replication shard. A shard holds the data of one shard.
	ShardID uint32
	// ReplicaID is the index of a replica in its shard, 0 to n-1; n is at most [MaxReplicas].
	ReplicaID uint16
	// Incarnation counts the starts of one replica. It is synced to disk before the replica sends
	// anything.
	Incarnation uint32
	// View is the number of a leader's term. The leader of view v is replica v mod n. The upper
	// half is the epoch, so every frame with a view has an epoch, and a later epoch is a later
	// view.
	View uint64
	// Epoch is a generation of a shard, in the upper half, and one of the configurations in it. A
	// configuration is a numbered list of the shard's members. Its number rises with each change
	// of them, and stays when a generation begins.
	Epoch uint32
	// Generation counts how often a shard has begun again. It rises when a first formation is
	// retried, and later only when an operator accepts a loss of data.
	Generation uint16
	// Op is the number of a log entry. Each generation has its own range of numbers, so no two
	// entries of a shard ever have the same one. The first generation begins after 0, which stands
	// for the empty log.
	Op uint64
	// Level is a feature level: the version of what log entries mean. See package participant.
	Level uint16
	// Addr is the UDP endpoint of a replica or a client. Protocol cores do not interpret it.
	Addr = netip.AddrPort
)

const (
	// MaxReplicas bounds the members of a shard. The kernel programs unroll loops to this number.
	MaxReplicas = 9
	// ClientSender is the Header.Sender of a client.
	ClientSender ReplicaID = 0xFFFF
	// FollowsSlots is the Header.Incarnation of a client that follows hash slots to other shards.
	// Older clients send 0, and nodes refuse them when they open. The higher bits say which
	// members are nearer to the client than the receiver.
	FollowsSlots Incarnation = 1
	// LeaderSilent is the Header.View of a request whose client has long had answers only from
	// followers. Ordinary requests to replicas have 0.
	LeaderSilent View = 1
	// LeaderLate is the Header.View of such a client's requests once an answer is overdue.
	LeaderLate View = 2
)

const (
	// epochShift leaves 2^32 views for an epoch: 13 years at ten elections a second.
	epochShift = 32
	// generationShift leaves 2^16 configurations for a generation.
	generationShift = 16
	// baseShift leaves 2^48 ops for a generation: 9 years at a million a second.
	baseShift = 48
	// LastGeneration cannot be followed by another generation.
	LastGeneration Generation = 1<<16 - 1
)

// Epoch returns the epoch of the view.
func (v View) Epoch() Epoch { return Epoch(v >> epochShift) }

// First returns the first view of the epoch.
func (e Epoch) First() View { return View(e) << epochShift }

// Generation returns the generation to which the epoch belongs.
func (e Epoch) Generation() Generation { return Generation(e >> generationShift) }

// Configuration returns the number of the configuration within the generation.
func (e Epoch) Configuration() uint16 { return uint16(e) }

// Next returns the same configuration in the next generation. ok is false if this is the last one.
func (e Epoch) Next() (next Epoch, ok bool) {
	if e.Generation() == LastGeneration {
		return e, false
	}
	return e + 1<<generationShift, true
}

// Base returns the op after which the log of the epoch's generation begins.
func (e Epoch) Base() Op { return e.Generation().Base() }

// Epoch returns the first epoch of the generation.
func (g Generation) Epoch() Epoch { return Epoch(g) << generationShift }

// Base returns the op after which the log of the generation begins.
func (g Generation) Base() Op { return Op(g) << baseShift }

// Generation returns the generation whose log contains the op.
func (op Op) Generation() Generation { return Generation(op >> baseShift) }

func (g ShardID) String() string   { return "shard " + strconv.FormatUint(uint64(g), 10) }
func (r ReplicaID) String() string { return "replica " + strconv.FormatUint(uint64(r), 10) }

// Time is a time of the local boot-time clock, in nanoseconds, and Duration the difference of two.
// Cores receive them as arguments. They are never sent, because the clocks of two machines have
// different origins.
type (
	Time     int64
	Duration int64
)

// Units of Duration.
const (
	Microsecond Duration = 1000
	Millisecond          = 1000 * Microsecond
	Second               = 1000 * Millisecond
)

// Add returns t+d.
func (t Time) Add(d Duration) Time { return t + Time(d) }

// Sub returns t-u.
func (t Time) Sub(u Time) Duration { return Duration(t - u) }
