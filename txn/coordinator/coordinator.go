package coordinator

import (
	"cmp"
	"fmt"
	"math/rand/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/topology"
)

// Config configures a [Coordinator]. Client, Map, Replicas, Rand and Secret must be set. Zero
// durations and limits mean the defaults.
type Config struct {
	// Client identifies the client. No two clients may ever have the same ID.
	Client txn.ClientID
	// Credential is the one under which the owner sends all requests, and 0 for the user "default".
	// Client is the salt of [txn.ClientOf] for it, which returns the ID that transactions have.
	Credential wire.CredentialID
	// First is above every sequence number that the client ever used. The default is 1, for a new
	// client.
	First uint64
	// Map is the map of the bootstrap. See [Coordinator.SetLayout].
	Map topology.Map
	// Replicas returns the present number of replicas of a shard.
	Replicas func(wire.ShardID) int
	// Epoch returns the epoch of those replicas. An owner that follows changes of the members sets
	// it, obeys [Ready.AskMetadata], and calls [Coordinator.Saw] and [Coordinator.Relocate].
	Epoch func(wire.ShardID) wire.Epoch
	Rand  *rand.Rand
	// Proof is a proof of the client's address from a server; 0 is none.
	Proof wire.Op
	// Secret must be 32 random bytes that nobody else knows. The secrets of transactions are
	// derived from it.
	Secret [32]byte
	// LogOnly, if set, reports whether new transactions must do without the fast path, and new
	// reads without questions to followers.
	LogOnly func() bool
	// Doubts gets the answers that reads with the option ConfirmLater have used before followers
	// had confirmed them. It must be set for such reads.
	Doubts *fastpath.Doubts
	// CountsAsSmall, if set, reports whether a read or a scan should end with
	// [Completion.AnswerBytes] rather than wait at a leader for room for a large answer.
	CountsAsSmall func(token uint64) bool
	// QueuedTrips is after how many round trips of its leader a call counts as one that has waited
	// in queues. While most do, only leaders get requests.
	QueuedTrips int
	// CachedBytes, if set, lets the kernels of leaders answer reads. It returns the size of the
	// largest datagram that reaches this client whole, or 0 if no such answer can.
	CachedBytes func() int
	// ProposalKeys, if set, returns the keys of the login under which the next [Ready] is sent.
	ProposalKeys func() tapir.Keys

	// FinalFirst is how many transactions over several shards, from the first one on, ask for no
	// provisional votes. Unless one is decided on the fast path, its Commits have left when it is
	// reported. So a short program that ends without waiting for the coordinator leaves no locks
	// behind.
	FinalFirst int

	// Retry and RetryMax are the same as in [route.Config].
	Retry, RetryMax wire.Duration
	// SessionIdle is how long a session may be idle before the coordinator opens a new one instead.
	SessionIdle wire.Duration
	// MaxOpen bounds the waiting callers and the unfinished transactions above the low-water mark.
	MaxOpen int
	// MaxSpan bounds the sequence numbers above the mark, and the further transactions below it.
	MaxSpan int
	// MaxRecords bounds the transactions above the mark that one shard has to remember. It must not
	// exceed the shard's own limit, [twopc.MaxRecords].
	MaxRecords int
	// MaxBody bounds one request, in bytes.
	MaxBody int
}

func (cfg *Config) setDefaults() {
	cfg.First = max(cfg.First, 1)
	cfg.SessionIdle = cmp.Or(cfg.SessionIdle, times.SessionIdle)
	cfg.MaxOpen = cmp.Or(cfg.MaxOpen, defaultMaxOpen)
	cfg.MaxSpan = cmp.Or(cfg.MaxSpan, defaultMaxSpan)
	cfg.MaxRecords = cmp.Or(cfg.MaxRecords, defaultMaxRecords)
	cfg.MaxBody = cmp.Or(cfg.MaxBody, txn.MaxCommandBytes-1) // a command is its kind and its body
}

// Coordinator carries out a client's reads and transactions. It is not safe for concurrent use.
//
// The caller identifies each operation by a token of its choice and gets exactly one [Completion]
// for it. The coordinator goes on with a transaction after its completion until all participants
// know the outcome.
type Coordinator struct {
	cfg    Config
	sender *route.Sender
	layout *slots.Layout
	moves  moves
	// salt is that of [txn.OpenSession]. cfg.Client is the ID that follows from it.
	salt uint64
	// nextSeq is above every sequence number that was sent, for a session or a transaction.
	nextSeq uint64
	// nonce numbers reads and validations. It begins at the client's ID, so that an answer to
	// another process that used the same port does not match.
	nonce uint64
	// secrets generates the secrets of transactions and nothing else, because the outcomes reveal
	// them.
	secrets *rand.ChaCha8

	shards     map[wire.ShardID]*shard
	operations map[uint64]operation // unanswered, by token
	requests   map[uint64]*request  // unanswered reads and validations, by nonce
	lookups    map[txn.ID][]*lookup
	// unfinished contains the transactions that were sent and that some participant may still hold
	// open, by sequence number. launched contains the same in the order of sequence numbers,
	// together with the finished ones above the low-water mark.
	unfinished map[uint64]*transaction
	launched   txnQueue
	aside      int // the unfinished ones that have left launched, see aside.go
	// votingAside has those of them that wait for votes, see remind.
	votingAside []*transaction
	// awaitingSession counts the transactions that were not sent yet.
	awaitingSession int
	// watching counts the operations that are rounds of watches.
	watching int
	// seen is the latest commit time that this client knows. Its next commits get later ones.
	seen   txn.Timestamp
	across acrossShards
	// delaying are the shards with delayed Commits, in the order of their deadlines.
	delaying []*shard
	// remindAt is when to call remind, or 0 if no transaction over several shards is voting.
	remindAt wire.Time
	turns    turns
	hot      hotHints
	paths    paths
	ticks    ticks
	// restore is the number of the restore that this client carries out, or 0. See SetGate.
	restore uint64

	outcomes outcomes
	stats    Stats
	ready    Ready
	last     Ready // what the last call of Ready returned, to be reused
	pool     pool
}

// New returns a coordinator that has not sent anything yet.
func New(cfg Config) *Coordinator {
	if cfg.Secret == ([32]byte{}) {
		panic("coordinator: Config.Secret is not set: anybody could end the transactions")
	}
	cfg.setDefaults()
	var salt uint64
	if cfg.Credential != 0 {
		salt = uint64(cfg.Client)
		cfg.Client = txn.ClientOf(cfg.Credential, salt)
	}
	c := &Coordinator{
		cfg:        cfg,
		layout:     slots.NewLayout(cfg.Map, 0, nil),
		salt:       salt,
		ticks:      ticks{now: 1},
		paths:      paths{reads: fastpath.Rule{Trips: cfg.QueuedTrips, Reads: true}, commits: fastpath.Rule{Trips: cfg.QueuedTrips}},
		nextSeq:    cfg.First,
		nonce:      uint64(cfg.Client),
		secrets:    rand.NewChaCha8(cfg.Secret),
		shards:     map[wire.ShardID]*shard{},
		operations: map[uint64]operation{},
		requests:   map[uint64]*request{},
		lookups:    map[txn.ID][]*lookup{},
		unfinished: map[uint64]*transaction{},
		outcomes:   outcomes{bySeq: map[uint64]Result{}},
	}
	c.sender = route.New(route.Config{
		Replicas: cfg.Replicas, Epoch: cfg.Epoch, Rand: cfg.Rand, Retry: cfg.Retry, RetryMax: cfg.RetryMax, Proof: cfg.Proof, Out: &c.ready.Send,
	})
	return c
}

// operation is what the caller waits for under one token. Exactly one field is set.
type operation struct {
	read        *read
	transaction *transaction
	// outcomeOf is a transaction of this client whose outcome was asked for. lookup is the same for
	// a transaction of another client.
	outcomeOf *transaction
	lookup    *lookup
	// suspended is why the operation waits for another layout.
	suspended *Cause
}

// admit checks the token of a new operation. If too many callers wait, it completes the operation
// and returns false.
func (c *Coordinator) admit(token uint64, limit int) bool {
	if _, used := c.operations[token]; used {
		panic(fmt.Sprintf("coordinator: token %d is in use", token))
	}
	if len(c.operations) < limit {
		return true
	}
	c.complete(Completion{Token: token, Result: ResultOverloaded, Cause: Cause{Detail: "too many callers wait in this client"}})
	return false
}

func (c *Coordinator) complete(done Completion) {
	delete(c.operations, done.Token)
	c.ready.Done = append(c.ready.Done, done)
}

// Cancel completes an operation at once. If it is a transaction that may have been sent, its result
// is [ResultUnknown], and the coordinator goes on until it is committed or aborted everywhere.
func (c *Coordinator) Cancel(now wire.Time, token uint64) {
	o := c.operations[token]
	switch {
	case o == (operation{}): // completed already
	case o.read != nil:
		c.cancelRead(o.read)
	case o.transaction != nil:
		c.cancelTransaction(now, o.transaction, o.transaction.lastCause())
	case o.outcomeOf != nil:
		c.cancelOutcome(token, o.outcomeOf)
	case o.lookup != nil:
		c.cancelLookup(o.lookup)
	case o.suspended != nil:
		c.complete(Completion{Token: token, Result: ResultCancelled, Shard: o.suspended.Group, Cause: *o.suspended})
	}
	c.sendDue(now)
	c.check()
}

// Proved records the address proof that comes with each answer. Call it before [Coordinator.Step]
// gets the answer.
func (c *Coordinator) Proved(now wire.Time, from Target, kind wire.Kind, proof wire.Op) {
	c.sender.Proved(now, from, kind, proof)
}

// Saw takes the view in the header of an answer. It may show that the members have changed.
func (c *Coordinator) Saw(now wire.Time, shard wire.ShardID, view wire.View) {
	c.sender.Saw(now, shard, view)
}

// Relocate must be called when the members of a shard have changed, or the address of one. Messages
// for replicas that no longer exist may still be in the next [Ready]. The owner drops them.
func (c *Coordinator) Relocate(now wire.Time, shard wire.ShardID) { c.sender.Relocate(now, shard) }

// Tick sends delayed Commits, and retransmits overdue requests. Before [Coordinator.NextDeadline]
// it only answers early for shards that are removed.
func (c *Coordinator) Tick(now wire.Time) {
	c.stats.Ticks++
	if len(c.moves.removed) > 0 {
		c.answerForRemoved(now)
	}
	c.tickMoves(now)
	c.sendDue(now)
	c.remind(now)
	c.tickTurns(now)
	c.sender.Tick(now)
	c.check()
}

// NextDeadline returns when [Coordinator.Tick] must be called next, and false if nothing is due.
func (c *Coordinator) NextDeadline() (wire.Time, bool) {
	due, ok := c.sender.NextDeadline()
	if ok && c.remindAt != 0 && len(c.unfinished) > 0 {
		due = min(due, c.remindAt)
	}
	if len(c.turns.open) > 0 && (!ok || c.turns.dueAt < due) {
		due, ok = c.turns.dueAt, true
	}
	if m := &c.moves; m.resumeAt != 0 && (!ok || min(m.askAt, m.resumeAt) < due) {
		due, ok = min(m.askAt, m.resumeAt), true
	}
	if len(c.delaying) > 0 && (!ok || c.delaying[0].delayedUntil < due) {
		return c.delaying[0].delayedUntil, true
	}
	return due, ok
}

// HasReady reports whether [Coordinator.Ready] would return anything.
func (c *Coordinator) HasReady() bool {
	return len(c.ready.Send) > 0 || len(c.ready.Done) > 0 || c.moves.ask || c.sender.WantsMetadata()
}

// Ready returns what must be sent and which operations are complete. The lists, the bodies and
// [ReadResult.Values] are valid until the next call and must not be changed. The values themselves
// belong to the caller.
func (c *Coordinator) Ready() Ready {
	r := c.ready
	r.AskMetadata, c.moves.ask = c.sender.AskMetadata() || c.moves.ask, false
	for i := range c.last.Done {
		clear(c.last.Done[i].Values) // so that the values can be freed
	}
	clear(c.last.Done)
	clear(c.last.Send)
	c.ready = Ready{Send: c.last.Send[:0], Done: c.last.Done[:0]}
	c.last = r
	c.stats.Readies++
	c.pool.requests.age()
	return r
}

// Completions takes the completions out of the next [Ready]. Unlike [Coordinator.Ready] it leaves
// the last one valid, so the owner can cancel an operation while it still sends that.
func (c *Coordinator) Completions() []Completion {
	done := c.ready.Done
	c.ready.Done = nil
	return done
}

// Unfinished returns the number of transactions that a participant may still hold open.
func (c *Coordinator) Unfinished() int { return len(c.unfinished) }

// Stats returns what the coordinator has sent and ignored.
func (c *Coordinator) Stats() Stats {
	s := c.stats
	s.Stats = c.sender.Stats
	return s
}

// lowWaterMark returns the smallest sequence number of an unfinished transaction. Shards forget the
// transactions below it.
func (c *Coordinator) lowWaterMark() uint64 {
	if c.launched.len() == 0 {
		return c.nextSeq
	}
	return c.launched.first().seq
}

func (c *Coordinator) id(t *transaction) txn.ID {
	if t.seq == 0 {
		return txn.ID{}
	}
	return txn.ID{Client: c.cfg.Client, Seq: t.seq}
}

// check panics if an invariant does not hold.
func (c *Coordinator) check() {
	switch {
	case c.lowWaterMark() > c.nextSeq:
		panic("coordinator: the low-water mark is above the next sequence number")
	case c.launched.len() > 0 && c.launched.first().stage == stageFinished:
		panic("coordinator: a finished transaction holds the low-water mark back")
	case len(c.delaying) > 0 && c.callers() == 0:
		panic("coordinator: a Commit is delayed although no caller is left")
	case c.across.reported < 0 || c.across.reported > len(c.unfinished):
		panic("coordinator: the count of transactions that wait for final votes is wrong")
	case len(c.unfinished) > c.launched.len()+c.aside:
		panic("coordinator: an unfinished transaction is not in the launch order")
	case len(c.unfinished)+c.awaitingSession > c.cfg.MaxOpen+reserve+c.cfg.MaxSpan:
		panic("coordinator: more unfinished transactions than the limit")
	}
}
