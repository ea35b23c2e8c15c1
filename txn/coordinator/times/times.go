// Package times has the fixed times of a client: those of package client, of its connection, and of
// the coordinator and the sender below them. Each has its reason. A time that depends on another
// one is computed from it, and the tests hold the relations that are only bounds, also to the times
// of the servers.
//
// All are untyped nanoseconds, so they serve as a wire.Duration and as a time.Duration.
package times

const (
	microsecond = 1000
	millisecond = 1000 * microsecond
	second      = 1000 * millisecond
)

// Retransmissions.
const (
	// Retry is a hundred round trips in a data centre. An answer that is so late was lost or waits
	// for another transaction, unless the leader is busy with earlier requests.
	Retry = 20 * millisecond
	// EarliestRetry is the shortest wait for an answer. A random part of up to a quarter keeps
	// requests that failed together from returning together.
	EarliestRetry = Retry * 3 / 4
	// CarrierPatience is for how long a port that carries the requests of several shards may owe an
	// answer. If it has failed, the first retransmissions take their own ports.
	CarrierPatience = Retry / 2
	// RetryMax keeps the load small that clients cause while their shard is unavailable, and is
	// short enough that a person hardly notices the delay when the shard is back.
	RetryMax = 500 * millisecond
	// PerEntry is how much later a large transaction is sent again, for each of its entries. A copy
	// would keep the leader from the original.
	PerEntry = 5 * microsecond
	// PerByte is how long a byte takes on the slowest link that a client allows for.
	PerByte = 16 * microsecond
	// MaxCopyPause bounds the pause between two copies of requests that travel by TCP.
	MaxCopyPause = 2 * second
	// PromptAnswer is the time beyond which an answer counts as delayed. If all are, the client
	// lengthens its timers, by up to MaxCongestion.
	PromptAnswer  = 50 * millisecond
	MaxCongestion = 2 * second
)

// Transactions.
const (
	// SignOfLife is how often a client renews its turns, and reminds the participants of a
	// transaction that waits for votes. Two in a row may be lost before they take it for dead.
	SignOfLife = 80 * millisecond
	// RemindFor is the longest time for which participants leave a transaction to its coordinator.
	// Later reminders would only make it write to its disks.
	RemindFor = 20 * second
	// MaxCommitDelay bounds how long a Commit waits for a later request, and so keeps keys locked.
	MaxCommitDelay = 300 * microsecond
	// MaxOverloadedWait is how long a transaction holds locks while a participant refuses it as
	// overloaded. The next copy is refused well before transaction recovery begins.
	MaxOverloadedWait = 2 * Retry
	// LateAfter is the time after which a transaction is set aside if others need its room, and
	// withdrawn if others need its keys. A lost request has been retransmitted twice by then.
	LateAfter = 5 * Retry
	// StuckAfter is much longer than a transaction takes, even with a change of leader under load.
	StuckAfter = 3 * second
	// RecoveryPause is how long to wait before asking again about a prepared transaction.
	// Transaction recovery settles most in this time.
	RecoveryPause = 100 * millisecond
	// SessionIdle is far below the age at which shards expire sessions. So a transaction hardly
	// ever meets an expired session, which would make its outcome unknown.
	SessionIdle = 30 * second
)

// Contention.
const (
	// HotFor is for how long a client remembers a key after a transaction has lost it or waited for
	// it.
	HotFor = second
	// LeastBackoff and MaxBackoff bound the pause after a conflict. An attempt that was answered at
	// once must not cause a busy loop, and one that waited for a lost shard says nothing about
	// contention.
	LeastBackoff = 200 * microsecond
	MaxBackoff   = 250 * millisecond
	// MaxTurn bounds the time for which a transaction runs in its turn, because younger writers of
	// its keys wait that long. Leaders keep expired keys in a turn for as long.
	MaxTurn = 5 * second
	// TurnMargin is added to the length of a turn, for the pauses of a busy machine.
	TurnMargin = 50 * millisecond
	// MaxReadWait is for how long the reads of an attempt may wait before that counts as its turn.
	// A turn can begin while its keys are locked.
	MaxReadWait = 250 * millisecond
	// PriorityAge is added to the age of a transaction with a high priority, and taken from that of
	// one with a low priority.
	PriorityAge = second
	// KeepAliveAge is added to the age of a call that keeps a lock alive, so that it waits for no
	// turn. A transaction that has not passed the lock yet can cover its keys, and then loses one
	// attempt.
	KeepAliveAge = 3600 * second
	// DoubtPause is the pause before a commit is sent again while a transaction in doubt has its
	// key. It grows to MaxDoubtPause if that transaction waits for an outage.
	DoubtPause    = 30 * millisecond
	MaxDoubtPause = RetryMax
)

// The fast path, and shared requests.
const (
	// FollowerPatience is by how much a follower may be later than its distance explains. A leader
	// gives its followers as much.
	FollowerPatience = 4 * millisecond
	// AskAllEvery is how often a question goes to all followers, to learn which are the fastest.
	AskAllEvery = 100 * millisecond
	// FarTrip is the time from which on a call has crossed a distance, unless its time varies.
	FarTrip = 500 * microsecond
	// BatchOverdue is by how much the answer to a shared read may exceed the round trip.
	BatchOverdue = 10 * millisecond
	// LeastLoadPeriod is the shortest period in which a client counts its callers.
	LeastLoadPeriod = 100 * microsecond
	// MaxBatchWait bounds how long the loop waits for further calls. It is several times what 64
	// callers need to call again. On a busy machine, it would otherwise wait for the last of them.
	MaxBatchWait = 200 * microsecond
)

// Admission.
const (
	// SlowCall is longer than a small call takes that waits for nothing.
	SlowCall = 100 * millisecond
	// WideDelay is how much longer than usual a commit at many shards may take before fewer of them
	// start. Shards leave their locks to a live coordinator for longer.
	WideDelay = 400 * millisecond
	// CallOverdue is the time after which a call that is not small probably waits for a lock or an
	// outage, and is no load any more.
	CallOverdue = 2 * second
	// DownAfter is the time without any answer after which a shard counts as down. It is longer
	// than a call takes at a shard that serves, also with a change of leader.
	DownAfter = second
)

// The loop of a connection.
const (
	// IdleSleep is how long the loop sleeps if nothing is due. New calls wake it.
	IdleSleep = second
	// ActiveSleep is how long it sleeps after something was received. So a goroutine that sends its
	// request itself rarely has to wake the loop for the deadline.
	ActiveSleep = EarliestRetry
	// DirectWait is how long a caller receives its own answer. Most answers need a tenth of it. The
	// loop takes over after that, because only it notices that the caller's context has ended.
	DirectWait = 5 * millisecond
	// A caller is eager if it calls within EagerGap of each answer. Its next call will probably
	// receive the final votes of its last commit, so the loop leaves them to it for VoteWait.
	EagerGap = 250 * microsecond
	VoteWait = millisecond
	// EndWait is how long Close waits for the shards to acknowledge the end of the sessions. One or
	// two datagrams may be lost in this time.
	EndWait = 5 * Retry
	// DefaultCloseWait is long enough to elect a leader and to finish the transactions of its
	// shard.
	DefaultCloseWait = 2 * second
)

// Old versions, and the clocks of the shards.
const (
	// KeepVersionsEvery is the time between two reminders of the versions that readers need, or
	// more if the loop sleeps.
	KeepVersionsEvery = 500 * millisecond
	// ReaderForgotten is for how long after its last read a snapshot or a transaction counts as
	// open, if the client cannot tell.
	ReaderForgotten = 30 * second
	// NeedStep is the difference of times up to which readers share an entry.
	NeedStep = 100 * millisecond
	// ClockValidity is how long a time from an answer is valid. It is short, because the machine
	// may have been suspended since.
	ClockValidity = second
	// ClockInterval is how often the time in answers is recorded.
	ClockInterval = ClockValidity / 10
	// ClockStep is a difference to the recorded time that is recorded at once: clocks were set.
	ClockStep = second
	// FirstTouchWait is how long a client waits for the clock of a shard before it tries the next
	// one. Each round over all doubles it, up to LongestTouchWait.
	FirstTouchWait   = 100 * millisecond
	LongestTouchWait = 60 * second
)

// Finding the nodes.
const (
	// DefaultOpenTimeout applies if the context has no deadline.
	DefaultOpenTimeout = 5 * second
	// DiscoveryRetry is how long to wait for an answer before asking the servers again.
	DiscoveryRetry = 100 * millisecond
	// FamilyWait is how long to resolve host names in order to learn their family.
	FamilyWait = second
	// OtherFamilyAfter is the head start of the first address family, as in RFC 8305.
	OtherFamilyAfter = 250 * millisecond
	// ResolveAgain is how often a client that is being opened resolves its servers.
	ResolveAgain = 2 * second
	// LookUpTimeout is how long it may take to resolve a name.
	LookUpTimeout = 5 * second
	// The name of a silent port is resolved again after SilentLookUp at the earliest. While calls
	// go unanswered, so is any other name after DoubtLookUp: another node may have got its address.
	SilentLookUp = 150 * millisecond
	DoubtLookUp  = 2 * second
	// LeastGain is by how much a node must be nearer than another one for that to count.
	LeastGain = millisecond
)

// Following the cluster metadata.
const (
	// PollEvery is a little less than IdleSleep, so that an idle loop asks whenever it wakes.
	PollEvery = IdleSleep * 9 / 10
	// PollWait is for how long the loop stays to receive the answer, before it may park.
	PollWait = 50 * millisecond
	// AskAfter is how long a shard may leave requests without an answer before the client asks for
	// the cluster metadata. It asks again as often, and every RetryMax after LongSilence.
	AskAfter    = 200 * millisecond
	LongSilence = 5 * second
	// FirstMembersPause follows the first question about a later configuration, and doubles up to
	// AskAfter. The nodes list the members only when a majority has entered, a moment later.
	FirstMembersPause = 2 * millisecond
	// FirstLayoutPause follows the first question about slots that have moved, and grows by a
	// quarter up to AskAfter. So news comes at most a quarter later than it could.
	FirstLayoutPause = millisecond
	// MaxSuspended is how long operations wait for such news. None may come: a power loss can take
	// the entry because of which a leader has refused them.
	MaxSuspended = 200 * millisecond
	// BootstrapAfter is how long a call may be under way before the client asks the nodes whether
	// the cluster was bootstrapped anew. BootstrapEvery is the least time that a round of questions
	// takes.
	BootstrapAfter = 250 * millisecond
	BootstrapEvery = second
)

// Watches.
const (
	// WatchWait is how long a request usually waits at a leader that has nothing to report. A
	// client needs that long to notice that the leader is gone. An idle watch of many shards asks
	// for up to WideWatchWait, so that it sends fewer requests.
	WatchWait     = 250 * millisecond
	WideWatchWait = second
	// MaxWatchWait is the most that a request can ask for, because a leader keeps the requests of
	// dead clients.
	MaxWatchWait = 5 * second
	// WatchInterval is the least time between two rounds of a watch that yield commits, unless it
	// is behind. So a reply has many commits if the cluster is busy.
	WatchInterval = millisecond
	// ProgressInterval is the least time before a commit without changes.
	ProgressInterval = second
	// FollowPause is the pause before Follow begins again.
	FollowPause = 50 * millisecond
)

// Calls for operators.
const (
	// LeaderWait is how long a shard may be without a leader before a client does without it, or
	// looks for a copy. An election takes a fraction of it.
	LeaderWait = 2 * second
	// CopyWait is how long to wait for a replica before its node is asked why it is silent.
	CopyWait = second
	// ReplicaPatience is for how long the replica of a node that runs may be silent without
	// progress.
	ReplicaPatience = 30 * second
	// StatusWait is how long a node may take to report its status.
	StatusWait = 500 * millisecond
	// BusyWait is how much longer it may take if it has refused because it was asked too often. It
	// refuses for at most a second.
	BusyWait = 1100 * millisecond
)
