// Package times has the fixed times of the log: those of package paxos, and of the loop and the
// engine that run it. Each has its reason. A time that depends on another one is computed from it,
// and the tests hold the relations that are only bounds.
//
// Settings change the heartbeat interval and the election timeout. So a time that must follow them
// is a count, whose name ends in Elections or Heartbeats.
package times

import "github.com/anodekv/anode/internal/wire"

// The defaults of paxos.Timing. They suit round trips of up to LongestRoundTrip.
const (
	LongestRoundTrip = 30 * wire.Millisecond
	// DefaultHeartbeat leaves room for several lost heartbeats in one election timeout.
	DefaultHeartbeat = 10 * wire.Millisecond
	// DefaultElection is several of the longest round trips.
	DefaultElection = 100 * wire.Millisecond
	// Failover is the time in which a failed leader is replaced in one data centre: the longest
	// random timeout, which is one and a half times the election timeout, and the leader change.
	Failover = 2 * DefaultElection
	// DefaultRetransmit is added to the measured round trip. It doubles four times.
	DefaultRetransmit    = 10 * wire.Millisecond
	DefaultRetransmitMax = 16 * DefaultRetransmit
)

// Failure detection.
const (
	// MaxElections bounds the timeout on busy machines, in election timeouts. A longer silence is
	// an outage.
	MaxElections = 10
	// RepeatElections is within how many election timeouts a silence counts as repeated.
	RepeatElections = 50
	// MaxPatience bounds the silence that a leader can announce for large commands, and so the
	// delay of a failover. The largest transaction asks for more, because the leader's estimate has
	// a wide margin. It takes about a tenth of this time.
	MaxPatience = 10 * wire.Second
	// SilentAfter is the time without a message after which a member counts as silent. It is long
	// enough to hide short events such as an election.
	SilentAfter = wire.Second
	// OutdatedAfter is how long a member must send messages of an earlier incarnation before it
	// counts as outdated. Until then they may be delayed messages.
	OutdatedAfter = wire.Second
	// StalledAfter is how long a leader must be unable to choose an entry until it says so. By then
	// it has sent the entry many times.
	StalledAfter = 3 * wire.Second
)

// The comparison of members. Package fitness counts all its other times in these periods.
const (
	// PeriodElections is the length of a period, in election timeouts.
	PeriodElections = 2
	// PeriodHeartbeats is for how many probes a period has time at least. With fewer, one lost
	// probe would look like a bad link.
	PeriodHeartbeats = 20
	// FloorDivisor is the divisor of the election timeout that gives the delay which is not worth a
	// change of leader.
	FloorDivisor = 50
)

// Changes of members.
const (
	// LaterElections is for how many election timeouts a replica remembers a later configuration of
	// which it hears no more. All of its disks may be lost, and an operator must be able to decide
	// then.
	LaterElections = 10
	// SettleElections is for how many election timeouts a leader stays before it transfers the
	// leadership to a preferred one. The metadata of two nodes can differ for a moment.
	SettleElections = 2
	// SnapshotElections is for how many election timeouts a learner with a part of a snapshot waits
	// for its source.
	SnapshotElections = 10
)

// Reads and proposals.
const (
	// ProbeTimeout is how long a read-index round waits for the f followers that it has asked
	// before it asks all, in addition to their round trip. It is shorter than a client waits before
	// it sends its request again.
	ProbeTimeout = 4 * wire.Millisecond
	// ClockGrain is the error of reading and rounding two clocks. A lease is shorter by it.
	ClockGrain = wire.Microsecond
	// ForwardAfter is how much longer than usual a proposal may be missing in the log before the
	// follower sends it to the leader. The client may have failed before the leader got it. Until
	// it is in the log, it keeps the follower from recording others that conflict.
	ForwardAfter = 10 * wire.Millisecond
)

// Replicas that lag.
const (
	// LagElections is for how many election timeouts the log is kept for a silent follower.
	LagElections = 5
	// ThrottleHeartbeats is for how many heartbeats the throttle lasts after the follower has
	// caught up.
	ThrottleHeartbeats = 3
	// PinElections is for how many election timeouts a pin outlasts the last sign of its receiver.
	// A replica whose journal is full is silent for some time.
	PinElections = 20
	// RatePeriod is the time over which the rate of the log is measured, to slow it down for the
	// receiver of a snapshot.
	RatePeriod = wire.Second
	// LeastSpeed is the bytes that a receiver must take in a millisecond, on average, for the
	// leader to slow down for it. A slower one is broken, and must not stop its shard. Each entry
	// counts as at least a full datagram, because bursts are limited in datagrams. Usual bursts at
	// the LongestRoundTrip are more than twice as fast.
	LeastSpeed = 512
	// SaveSpeed is the bytes that a receiver is assumed to apply and save in a millisecond. It may
	// be silent for that long.
	SaveSpeed = 16 << 10
	// BrakeGrace is how long writers wait for the copy of a snapshot that has used up its memory
	// budget. They also wait for as long as its bytes take at LeastSpeed.
	BrakeGrace = 2 * wire.Second
	// SnapshotIdle is how long a snapshot is held after the last request for it. Receivers
	// retransmit requests much faster than that.
	SnapshotIdle = 2 * wire.Second
	// ChunksIdle is how long the buffer for bursts keeps its memory after its last use.
	ChunksIdle = wire.Second
)

// Disks.
const (
	// WriteEvery is the interval of the writes that a leader asks for while nothing is urgent. The
	// members wake up for heartbeats anyway.
	WriteEvery = DefaultHeartbeat
	// WriteOverdue is the time after which a leader asks the other followers for a write, too.
	WriteOverdue = 5 * wire.Millisecond
	// DiskPatience is how long the write of a promise may take before the disk counts as failed.
	// Meanwhile the replica does nothing else and does not even answer health checks, so that a
	// supervisor might end it.
	DiskPatience = wire.Second
	// SaveEvery is how often to try again to save a promise.
	SaveEvery = 250 * wire.Millisecond
	// WantedElections is for how many election timeouts a replica waits for the room that an entry
	// or a copy has lacked. Then it tries again, because a snapshot may be smaller by now.
	WantedElections = 50
	// JournalEvery is how often to try again to write to a journal without room.
	JournalEvery = 5 * wire.Millisecond
	// ShortPause is for how long datagrams are left in the transport while the journal has no room.
	// Under a load of large values that happens often, and a follower that dropped them would need
	// a snapshot.
	ShortPause = 250 * wire.Millisecond
)

// The loop of a replica.
const (
	// TickEvery is the shortest interval between two ticks of the engine. A timer can be late by as
	// much, so it is shorter than the others.
	TickEvery = 2 * wire.Millisecond
	// CarrierDivisor is the divisor of the election timeout that gives the patience for a port
	// which carries the frames of several shards. After an idle leader's first heartbeat without an
	// answer, several more take the shard's own port before a follower misses its leader.
	CarrierDivisor = 5
	// TidyEvery is the time between two steps of tidying the store.
	TidyEvery = 4 * wire.Millisecond
	// ProofEvery is the time between two rounds that prove that the offloads work. After a miss the
	// next one follows ProofAgain after the answer.
	ProofEvery = 200 * wire.Millisecond
	ProofAgain = 10 * wire.Millisecond
	// ProofSlack is how long a regular round waits for an iteration that comes anyway. An idle
	// shard has a heartbeat in this time.
	ProofSlack = DefaultElection/3 + DefaultHeartbeat
	// The pause between a follower's trials of an offload that has failed doubles from TrialEvery
	// to TrialMax, because reads wait during a trial.
	TrialEvery = wire.Second
	TrialMax   = 30 * wire.Second
)
