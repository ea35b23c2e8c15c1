package leader

import (
	"cmp"
	"math/rand/v2"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/mover"
	"github.com/anodekv/anode/txn/leader/recovery"
	"github.com/anodekv/anode/txn/leader/rollback"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/leader/watches"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
)

// Config configures a [Leader]. The zero value is valid.
type Config struct {
	// Replicas returns the present number of replicas of a shard, and 0 if there is no such shard.
	// If it is nil, every shard has one.
	Replicas func(wire.ShardID) int
	// Rand spreads the requests that are retransmitted to other shards.
	Rand *rand.Rand
	// RecoverAfter is how long a coordinator may be silent before the leader asks the other
	// participants about it. The default is 250 ms.
	RecoverAfter wire.Duration
	// SessionTimeout is how long a client's session may be idle before it expires. It must be much
	// longer than the time after which clients open a new session. The default is 10 minutes.
	SessionTimeout wire.Duration
	// LockTimeout is how long a Prepare waits for a lock before it is proposed. The default is 10
	// ms.
	LockTimeout wire.Duration
	// ReadTimeout is how long a read waits before it is refused, and a Submit for a lock before it
	// is proposed. The default is 500 ms.
	ReadTimeout wire.Duration
	// Retention is how long old versions are kept that nobody reads. The default is 30 s. They are
	// removed earlier if they take more than GarbageBytes, by default 4 MB, and more than an eighth
	// of the live data. Those that are being read stay while memory allows.
	Retention    wire.Duration
	GarbageBytes int64
	// History is how long old versions are kept even if they take more than that, so that the shard
	// can roll back after a power loss. The default is 0.
	History wire.Duration
	// Early reports whether the leader replies early to clients that want it. If it is nil, the
	// leader never does.
	Early func() bool
	// NetworkTrip, if set, returns the round trip to a majority without the time of disks, or 0. It
	// is all that an early reply saves if that waits for the disks, too.
	NetworkTrip func() wire.Duration
	// DeferCommits lets a Commit wait for the next command. It pays if entries wait for the disks.
	DeferCommits bool
	// Users, if set, has the user records of the node, see users.go.
	Users perm.Shared
	// Audit, if set, gets the denials and the changes of users.
	Audit func(perm.Event)
	// GateChanged, if set, is called when a restore closes or opens the shard. It must not block.
	GateChanged func()
	// Metadata, if set, returns the cluster metadata on the node's disk. The leader then moves
	// slots as its plan says, and adds its own entries with Publish, which must not block.
	Metadata func() *metadata.Metadata
	Publish  func(update func(*metadata.Metadata) (news bool))
	// HeardOfPlan, if set, reports whether the node knows of a plan of slots, even one that is not
	// on its disk.
	HeardOfPlan func() bool
	// MoveBytes is about the size of a move, by default 256 MiB, or an eighth of a larger shard.
	// BatchBytes is the size of one of its batches, by default 1 MiB.
	MoveBytes, BatchBytes int64
}

func (cfg *Config) setDefaults(shard wire.ShardID) {
	cfg.LockTimeout = cmp.Or(cfg.LockTimeout, times.DefaultLockTimeout)
	cfg.ReadTimeout = cmp.Or(cfg.ReadTimeout, times.DefaultReadTimeout)
	cfg.RecoverAfter = cmp.Or(cfg.RecoverAfter, times.DefaultRecoverAfter)
	cfg.SessionTimeout = cmp.Or(cfg.SessionTimeout, times.DefaultSessionTimeout)
	cfg.Retention = cmp.Or(cfg.Retention, times.DefaultRetention)
	cfg.GarbageBytes = cmp.Or(cfg.GarbageBytes, defaultGarbageBytes)
	if cfg.Replicas == nil {
		cfg.Replicas = func(wire.ShardID) int { return 1 }
	}
	if cfg.HeardOfPlan == nil {
		cfg.HeardOfPlan = func() bool { return false }
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.New(rand.NewPCG(uint64(shard), 0))
	}
}

// Leader takes the requests for one shard. It is not safe for concurrent use.
type Leader struct {
	cfg     Config
	state   *participant.Reader
	decoder participant.Decoder
	shard   duty.Shard // what its parts read

	role role
	view wire.View
	// lost means that the shard has lost its data and waits for an operator. hasCopy means that
	// this replica has kept a copy of the state.
	lost, hasCopy bool

	now wire.Time // the latest time that was passed in
	// wallAhead is the difference between the wall clocks of the shard and now.
	wallAhead txn.Timestamp
	// WallError is by how much the wall clocks may be behind the time of [Leader.SetTime].
	WallError txn.Timestamp

	inFlight  inFlight
	unapplied unapplied
	early     bool                 // this leader replies early, see [Leader.Logged]
	order     *concurrency.Manager // who waits for whom
	confirm   confirmQueue
	fast      fastPath
	garbage   garbageCollection
	recovery  *recovery.Recovery
	rollback  rollback.Search
	levels    levels
	held      heldAnswers
	advance   advancing
	readers   readers // it outlasts a term
	watches   watches.Set
	users     users
	gate      gatekeeper
	mover     mover.Mover
	heldBack  []*request // by a move
	deferred  deferredCommits

	validity validity
	answers  answerLimit
	memory   memoryLimit
	disk     diskLimit
	traffic  Traffic
	// contended has the keys with the most conflicts and waits.
	contended conflictCounts
	meter     meter
	pool      pool
	output

	ignored uint64 // see Stats

	// Load is set by the owner.
	Load Load
	// Cache has the answers for the kernel. The owner gives it their memory.
	Cache readCache
}

// New returns a leader for a state, which follows view 0.
func New(state *participant.Reader, cfg Config) *Leader {
	cfg.setDefaults(state.Shard())
	l := &Leader{cfg: cfg, state: state, decoder: state.NewDecoder(), readers: newReaders(cfg.Retention)}
	l.users = users{state: state, inFlight: &l.inFlight, node: cfg.Users, report: cfg.Audit}
	l.validity = validity{&l.cfg, state}
	l.memory = memoryLimit{state: state, inFlight: &l.inFlight}
	l.disk = diskLimit{DiskRoom: NoDiskLimit, memory: &l.memory}
	l.shard = duty.Shard{State: state, InFlight: l.inFlight.has}
	l.recovery = recovery.New(&l.shard, recovery.Config{RecoverAfter: cfg.RecoverAfter, SessionTimeout: cfg.SessionTimeout})
	l.Cache = readCache{l: l}
	l.gate = gatekeeper{l: l}
	l.reset()
	return l
}

// reset forgets everything that belongs to a term.
func (l *Leader) reset() {
	l.Cache.end()
	l.inFlight, l.unapplied = newInFlight(), unapplied{}
	l.order = concurrency.New(l.now, durableState{participant.Locks{Reader: l.state}, &l.shard.NotDurable},
		concurrency.Timeouts{Lock: l.cfg.LockTimeout, Read: l.cfg.ReadTimeout, Silence: l.cfg.turnSilence(l.recovery.Silence())})
	l.garbage = garbageCollection{cfg: &l.cfg, state: l.state, memory: &l.memory, disk: &l.disk, readers: &l.readers}
	l.memory.wanted, l.memory.wantedUntil = 0, 0
	l.advance = advancing{}
	l.watches = watches.New(&l.shard)
	l.users.confirmedUntil, l.users.spreadAt = 0, 0
	l.shard.Others.Sender = route.New(route.Config{Replicas: l.cfg.Replicas, Rand: l.cfg.Rand, Out: &l.ready.Ask})
	l.recovery.Reset(l.now)
	l.rollback, l.levels.poll = rollback.Search{Shard: &l.shard}, rollback.LevelPoll{Shard: &l.shard}
	l.held = heldAnswers{}
	l.shard.NotDurable = duty.NotDurable{}
	if l.role == leading {
		l.shard.DoubtLog()
	}
	l.heldBack, l.deferred = nil, deferredCommits{l: l}
	l.mover.Reset(&l.shard, l.recovery, mover.Config{
		Metadata: l.cfg.Metadata, Publish: l.cfg.Publish, Rand: l.cfg.Rand, MoveBytes: l.cfg.MoveBytes, BatchBytes: l.cfg.BatchBytes,
		Retention: l.cfg.Retention, SessionTimeout: l.cfg.SessionTimeout, HeardOfPlan: l.cfg.HeardOfPlan,
	}, l.role == leading)
	l.ready.Propose, l.ready.Ask = nil, nil
}

// carryOut does what a part of the leader asks for.
func (l *Leader) carryOut(duties duty.List) {
	for i := range duties {
		switch d := &duties[i]; d.Action {
		case duty.Propose:
			if r := l.proposeOwn(d.Kind, d.Body); r != nil {
				r.harmless, r.then = d.Harmless, d.Then
			}
		case duty.Reply:
			l.reply(wire.Caller{Addr: d.To}, d.Kind, d.Body)
		case duty.ReplyFromDisk:
			l.replyFromDisk(wire.Caller{Addr: d.To}, d.Kind, func(to []byte) []byte { return append(to, d.Body...) })
		case duty.Hurry:
			l.held.hurry(l.state.Applied())
		case duty.Resume:
			l.resume()
		}
	}
}

// Ready is what a [Leader] wants done.
type Ready struct {
	// Propose contains commands for the log, in order. Each must be appended or returned with
	// [Leader.NotProposed], unless the term ends first. The bytes do not change until then, or
	// until the command is applied.
	Propose [][]byte
	// Confirm asks for a read-index round for the reads that arrived since the last call. The round
	// must begin now, and [Leader.Confirmed] must be called when it is finished.
	Confirm Ticket
	// Ask contains requests for replicas of other shards.
	Ask []route.Outgoing
	// Replies can be sent at once. Their bodies do not change until the next call.
	Replies []Reply
	// Write asks for the disks to write all that is logged, at once: somebody waits for its votes.
	Write bool
}

// Reply is an answer to a client or to a replica of another shard.
type Reply struct {
	To   wire.Addr
	Kind wire.Kind
	Body []byte
	// Ticket comes from the request. The reply must be sent under its keys.
	Ticket wire.Ticket
}

// output is what Ready returns next, and what it returned last.
type output struct {
	ready, last Ready
	// replies is the memory of the replies in ready, and lastReplies of those in last.
	replies, lastReplies arena
}

// Ready returns what is to be done. The next call reuses the lists Propose and Replies.
func (l *Leader) Ready() Ready {
	l.followUsers()
	l.gate.follow()
	l.followMetadata()
	l.carryOut(l.watches.Advance(l.now, l.wall()))
	for _, w := range l.watches.Due(l.now) { // once for all entries that were applied
		l.watches.Tried(l.now, w, l.answerWatch(w))
	}
	l.wake()
	l.sendHeld()
	l.Cache.follow()
	l.ready.Confirm = l.fast.ticket(l.now, &l.confirm)
	r, old := l.ready, l.last
	clear(old.Propose)
	clear(old.Replies)
	l.ready = Ready{Propose: old.Propose[:0], Replies: old.Replies[:0]}
	l.last = r
	l.replies, l.lastReplies = l.lastReplies, l.replies
	l.replies.reset()
	return r
}

// Proposals returns the commands of the next [Leader.Ready] in advance, so that the log can take
// them first. The next call of either reuses the list.
func (l *Leader) Proposals() [][]byte {
	if len(l.ready.Propose) == 0 {
		return nil
	}
	l.wake() // those that have waited for these commands share their entry
	clear(l.last.Propose)
	l.ready.Propose, l.last.Propose = l.last.Propose[:0], l.ready.Propose
	return l.last.Propose
}

// Due reports whether a call since the last [Leader.Ready] has left something to be done.
func (l *Leader) Due() bool {
	r := &l.ready
	return len(r.Propose)+len(r.Ask)+len(r.Replies) > 0 || r.Write
}

// Stats describes a shard and the requests that its leader works on.
type Stats struct {
	participant.Stats
	Waiting      int   `json:"waiting" metric:"requests_waiting" help:"Requests that wait for locks of other transactions, at the leader."`
	InFlight     int   `json:"in_flight" metric:"requests_in_flight" help:"Requests that have been received and not answered, at the leader."`
	Watches      int   `json:"watches" metric:"watches_waiting" help:"Watches that wait for changes, at the leader."`
	Held         int   `json:"answers_held" metric:"answers_held" help:"Answers about transactions over several shards that wait for the disks, at the leader."`
	HistoryBytes int64 `json:"watch_history_bytes" metric:"watch_history_bytes" help:"Bytes of the latest changes, which are kept for watches."`
	// Recovering counts the prepared transactions that other participants are asked about.
	// Undecidable counts those among them in which a shard that lost its data takes part. They are
	// settled when all others have answered.
	Recovering  int `json:"recovering" metric:"transactions_recovering" help:"Prepared transactions whose coordinator is silent, and which the participants settle."`
	Undecidable int `json:"undecidable" metric:"transactions_undecidable" help:"Transactions in recovery with a participant that has lost its data. They wait for the other participants."`
	// Unanswered names the shards whose votes they have lacked for 30 s or more.
	Unanswered string `json:"-"`
	// LongestPrepared is the longest time for which a transaction stayed prepared before
	// transaction recovery settled it, while this replica led.
	LongestPrepared wire.Duration `json:"longest_recovery_ns" metric:"transaction_recovery_longest_seconds" help:"Longest time that a transaction stayed prepared before the participants settled it."`
	// Recoveries counts the transactions that other participants were asked about.
	Recoveries uint64 `json:"recoveries" metric:"transaction_recoveries_total" help:"Transactions that the participants began to settle, because the coordinator was silent."`
	// Ignored counts requests of an unknown kind.
	Ignored uint64 `json:"ignored"`
	// FullAt is the node for whose lack of memory the leader refuses ordinary writes, if it does.
	FullAt string `json:"full_at,omitempty"`
	// DiskFullAt is the node with the least disk space, if the leader refuses ordinary writes
	// because no majority has room for them.
	DiskFullAt string `json:"disk_full_at,omitempty"`
	// Restoring means that a restore has closed the shard to other clients.
	Restoring bool `json:"restoring,omitempty"`
}

// Stats returns the statistics of the shard.
func (l *Leader) Stats() Stats {
	state := l.state.Stats()
	state.Alarms += l.recovery.Contradictions
	fullAt := ""
	if l.role == leading && l.memory.full(l.memory.taken()) {
		fullAt = l.memory.node
	}
	diskFullAt := ""
	if l.role == leading && l.disk.full() {
		diskFullAt = l.disk.Node
	}
	recovering, undecidable := l.recovery.Open()
	return Stats{
		Stats: state, Waiting: len(l.order.All()) + l.confirm.len, InFlight: l.inFlight.len(),
		Recovering: recovering, Undecidable: undecidable, Unanswered: l.recovery.Unanswered(l.now),
		Watches: len(l.watches.All()), Held: len(l.held.list), HistoryBytes: l.state.History().Bytes(),
		LongestPrepared: l.recovery.Longest, Recoveries: l.recovery.Started, Ignored: l.ignored, FullAt: fullAt, DiskFullAt: diskFullAt,
		Restoring: participant.GateOf(l.state).Closed() && len(l.state.Ownership().Slots) > 0,
	}
}
