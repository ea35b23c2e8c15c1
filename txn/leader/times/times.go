// Package times has the fixed times of a shard's leader: those of the packages leader and
// participant, and of the packages that serve them. Each has its reason. A time that depends on
// another one is computed from it, and the tests hold the relations that are only bounds, also to
// the times of the log.
package times

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// The defaults of leader.Config.
const (
	// DefaultLockTimeout is several round trips of another transaction.
	DefaultLockTimeout = 10 * wire.Millisecond
	// DefaultReadTimeout spans the time that it takes to settle a transaction and to replace a
	// leader.
	DefaultReadTimeout = 500 * wire.Millisecond
	// DefaultRecoverAfter is much longer than a commit takes, and longer than it takes to replace
	// most leaders.
	DefaultRecoverAfter = 250 * wire.Millisecond
	// DefaultSessionTimeout is 20 times the idle time after which clients open a new session.
	DefaultSessionTimeout = 600 * wire.Second
	// DefaultRetention is how long old versions stay for snapshot reads, if there is memory.
	DefaultRetention = 30 * wire.Second
)

// Clocks. The first four times are a part of what log entries mean, so only a new feature level can
// change them.
const (
	// MaxAhead bounds how far the commit timestamp from a client may be ahead of the wall clocks of
	// the shard. See participant.MaxAhead.
	MaxAhead = txn.Timestamp(wire.Second)
	// MaxSetBack is how much earlier than the last entry an entry can be, unless the wall clocks
	// were set back. A leader tolerates an error of MaxAhead in each direction before it logs a
	// step.
	MaxSetBack = 2 * MaxAhead
	// RecentTime is how long a commit is recent, by the shard's clock. It is many times the time
	// for which writes wait for the disk.
	RecentTime = 5 * txn.Timestamp(wire.Second)
	// UsedPrecision is the precision of the time at which a session was last used. Otherwise each
	// transaction would change the digest of its session.
	UsedPrecision = txn.Timestamp(wire.Second)
	// LeastStep is the smallest jump of the shard's wall clocks that counts as a step. Delayed
	// messages cause smaller ones.
	LeastStep = MaxAhead
	// LostSpan is how far a shard's clock skips after a loss of data, past timestamps that lost
	// values may have had as their versions. A clock that only counts needs 500 million commands
	// for that. It is below MaxAhead, so it makes no clock count as ahead, and after most outages
	// the wall clocks are further anyway.
	LostSpan = MaxAhead / 2
	// FreshWithin is how old an entry may be to tell a follower the present time.
	FreshWithin = wire.Duration(LeastStep / 2)
	// AdvanceInterval is how often a leader writes an entry that moves the clock, while reads wait
	// for it.
	AdvanceInterval = 10 * wire.Millisecond
	// ProofDelay is added to that if the entry only tells which commits are durable. Nobody waits
	// for it.
	ProofDelay = 90 * wire.Millisecond
)

// Requests.
const (
	// CopyAfter is how long a read waits before another one with the same nonce is dropped as a
	// retransmission. Clients retransmit a read later than that, and a round is usually faster, so
	// that most reads need no search. If the network duplicates a read, both are answered, which is
	// harmless.
	CopyAfter = 5 * wire.Millisecond
	// SampleLost is when a read-index round that only measures the time counts as lost.
	SampleLost = wire.Second
	// BusyFor is how long the replies of a leader that was fully loaded ask for no proposals.
	BusyFor = 100 * wire.Millisecond
	// MaxCommitDeferral bounds how long a Commit waits for the next command, and so keeps keys
	// locked. A client within a data centre can read and commit again in that time.
	MaxCommitDeferral = wire.Millisecond
	// SlowDisks is the age of an answer that waits for the disks from which on requests are
	// retransmitted because of it.
	SlowDisks = 10 * wire.Millisecond
	// SilencePerEntry and SilencePerByte are enough for a step of a large transaction on a busy
	// machine, about 25 times what it usually takes. The leader announces that silence to its
	// followers. They grant up to the log's MaxPatience, so the largest ones get less margin.
	SilencePerEntry = 40 * wire.Millisecond / 1000
	SilencePerByte  = 100 * wire.Millisecond / (1 << 20)
	// SpreadInterval is how often a leader looks for user records that its shard lacks, unless it
	// has just found more than fit a command.
	SpreadInterval = 50 * wire.Millisecond
)

// Contention.
const (
	// ContendedTime is for how long after the last conflict or wait a key is reserved by reads.
	ContendedTime = 100 * wire.Millisecond
	// MaxQueueTime is the wait after which a read is answered without a reservation.
	MaxQueueTime = wire.Second
	// LeastTurnSilence is for how long a leader keeps the turn of a silent client at least, however
	// short its transaction timeout is. Clients do not know that setting.
	LeastTurnSilence = DefaultRecoverAfter
	// MaxAge bounds the age that a client can state for a transaction.
	MaxAge = 60 * wire.Second
)

// Transaction recovery, and the rollback after a loss.
const (
	// PromptRecovery is the time in which transaction recovery settles a transaction if it reaches
	// all participants. If it takes longer, the client is not to blame.
	PromptRecovery = 100 * wire.Millisecond
	// PatienceFactor is for how many times RecoverAfter a coordinator that is heard may hold locks
	// at a shard where requests wait for locks. CalmFactor is the same at any other shard.
	PatienceFactor = 4
	CalmFactor     = 16
	// MaxDebt is the debt that a host may have: the locks of four clients that crash one after the
	// other.
	MaxDebt = 4 * DefaultRecoverAfter
	// MaxLateness bounds what one late coordinator counts for, and so how much longer recovery
	// waits on busy machines.
	MaxLateness = 4 * wire.Second
	// InquiryTime is when the oldest inquiry is stopped if all places are taken, because a shard
	// that is down does not answer.
	InquiryTime = wire.Second
	// DoubtTime is for how long a transaction may be prepared before an operator hears of it.
	DoubtTime = 30 * wire.Second
	// OrphansInterval is how often a leader asks about commits that may be forgotten.
	OrphansInterval = wire.Second
	// ExpiryPause is the time between two batches of idle sessions that end, so that they fit the
	// log's queue.
	ExpiryPause = wire.Second
	// RollbackPatience is how long a shard with little data waits for others. It then serves
	// without their answers. A transaction of which they have lost a part remains here.
	RollbackPatience = 120 * wire.Second
)

// Expired keys and old versions.
const (
	// SweepInterval is the shortest time between two Sweeps for which nobody waits.
	SweepInterval = wire.Millisecond
	// HeldRest is the pause for each key that a search for expired keys has passed over. So
	// searches take a small share of the time, however many such keys there are.
	HeldRest = 4 * wire.Microsecond
	// LongestSweepWait bounds the deadline for a key that is not due, so that it cannot overflow.
	LongestSweepWait = 3600 * wire.Second
	// CollectInterval is how often a leader looks for versions that are older than the retention.
	CollectInterval = 100 * wire.Millisecond
	// CollectTimeout is when a Collect that was not applied counts as lost.
	CollectTimeout = wire.Second
	// GraceDivisor is the divisor of the retention for which versions stay after they were needed.
	GraceDivisor = 10
	// WantedTime is for how long old versions make room for a write that was refused.
	WantedTime = wire.Second
)

// Watches.
const (
	// WatchPause is how long a leader does other work for each watch at which it has looked. So
	// many watches delay each other, and not the writers or the heartbeats.
	WatchPause = 20 * wire.Microsecond
	// WatchAdvanceInterval is how often a leader may move the clock for watches.
	WatchAdvanceInterval = wire.Millisecond
	// WatchRetry is the pause before an answer that did not fit is tried again.
	WatchRetry = wire.Millisecond
)

// Moves of slots.
const (
	// LookEvery is how often a leader compares its slots with the metadata, if it is awake anyway
	// or has something to do. Otherwise it wakes for that after IdleLook.
	LookEvery = 50 * wire.Millisecond
	IdleLook  = wire.Second
	// MovePatience is how long each side of a move waits for the other.
	MovePatience = 10 * wire.Second
	// A source holds back transactions for FirstHold. If that is too short for its disks and its
	// network, it tries again for twice as long, up to LongestHold.
	FirstHold   = 50 * wire.Millisecond
	LongestHold = 32 * FirstHold
	// BusyPause is the pause before a batch is retransmitted that the target could not take, and
	// FullPause that before another move if a single slot did not fit.
	BusyPause = 50 * wire.Millisecond
	FullPause = 60 * wire.Second
	// PurgePause is the time between two purges, which the shard has for its clients.
	PurgePause = 5 * wire.Millisecond
)

// Statistics for operators.
const (
	// UsagePeriod is the time after which the tables of clients and keys begin again. A report
	// covers one or two.
	UsagePeriod = 5 * wire.Second
	// ContendedPeriod is the same for the counts of contended keys.
	ContendedPeriod = 5 * wire.Second
	// WaitsEvery is the time between two samples of the requests that wait.
	WaitsEvery = 20 * wire.Millisecond
)
