package batch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/serial"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

// firstBatchToken is the first token of a batch. Those of callers must be lower.
const firstBatchToken = 1 << 63

// gsoBatchBytes is the room for frames in a datagram that travels in pieces.
const gsoBatchBytes = pathmtu.MaxGSOBatch - wire.MaxEncryptionBytes

// Config configures a [Coordinator].
type Config struct {
	coordinator.Config
	// DatagramBytes is the size of a datagram that needs no fragments.
	DatagramBytes int
	// NoGSOBatches means that the connection knows no pieces, so larger datagrams need IP
	// fragments.
	NoGSOBatches bool
	// RankAt returns the rank of a turn at a key that is asked for now. Commits with a counter need
	// it.
	RankAt func(now wire.Time, key string) uint64
	// MaxConflicts is the share of commits with a conflict above which nothing is shared. 0 means
	// the default.
	MaxConflicts float64
}

// Stats counts what a [Coordinator] has shared.
type Stats struct {
	// Reads counts the reads that were answered from a request that they shared with others, and
	// Commits the transactions that were committed together with others.
	Reads, Commits uint64
	// Skipped counts the reads that were sent again alone because the leader had skipped a key.
	Skipped uint64
	// Resent counts the transactions that were sent again after a merged one had failed.
	Resent uint64
	// Left counts the callers that have left a merged transaction after it was sent.
	Left uint64
}

// Coordinator is a [coordinator.Coordinator] whose reads and commits share requests. They begin in
// the next [Coordinator.Tick] at the earliest. All other operations pass through.
type Coordinator struct {
	*coordinator.Coordinator
	encrypted bool
	apart     bool // see [Coordinator.CommitApart]
	cfg       Config
	now       wire.Time // of the last Tick

	calls   serial.Table[call] // incomplete, by token
	batches map[uint64]*batch  // under way, by token
	token   uint64             // of the next batch
	// reads and commits wait for the end of the iteration. lone are the calls that will be sent
	// alone.
	reads, commits []*call
	lone           []*call
	counters       []*counter
	// due means that a call has arrived, or that one in a queue may be free to go.
	due bool

	reader reader
	merger merger
	load   load

	stats     Stats
	out, last completions // for the next call of Ready, and of the last one
	pool      pool
}

// completions are the results of calls.
type completions struct {
	done  []coordinator.Completion
	calls []*call // that own the lists of values
}

// call is a read or a commit of one caller.
type call struct {
	token  uint64
	state  state
	layout *slots.Layout // in which it was made
	// period is that of the load in which the call counts as under way, or 0.
	period uint64
	sent   wire.Time // alone, if its time is a sample of the round trip; otherwise 0
	// batches are those in which the call is a member: at most one, unless it is a read.
	batches []*batch

	// Of a read:
	read   txn.KeyRead
	result coordinator.ReadResult // so far
	shared bool                   // one of its requests has served another call, too

	// Of a commit:
	commits bool
	work    txn.Work
	shards  []wire.ShardID // its participants, in ascending order
	bytes   []int          // of its work at each of them
	// failed are the merged transactions that had this one as a part. Their locks may be in its
	// way until they are finished.
	failed []txn.ID
	cause  coordinator.Cause // why the last of them has failed
	// counter is the queue in which it waits for a turn, or nil. rank is its own for that turn.
	counter *counter
	rank    uint64
	// cancelled means that the caller has left, and that the result of its batch is about to come.
	cancelled bool
}

type state uint8

const (
	queued  state = iota // until the end of the iteration
	lone                 // it will be sent alone
	batched              // it is a member of batches that were sent
	alone                // the coordinator has it under its own token
)

// batch is an operation of the coordinator that serves several calls.
type batch struct {
	token   uint64
	sent    wire.Time
	checked wire.Time // when a read was sent, or was last found late and left alone
	members []member
	left    int // members that are still there

	shards []wire.ShardID // one, if it is a read
	bytes  []int          // of its request at each shard, or of the answer to a read
	room   int            // the bound on each of those, if it commits

	commits bool
	how     txn.ReadOptions // of a read
	counted *counted        // or nil
	adders  []adder         // in the order of the sums
}

// member is a transaction in a batch, or one key of a read.
type member struct {
	call *call // nil if it has left
	key  int   // index in the keys of a read
}

// New returns a coordinator that has not sent anything yet.
func New(cfg Config) *Coordinator {
	c := &Coordinator{
		cfg: cfg, token: firstBatchToken,
		batches: map[uint64]*batch{},
		merger:  merger{used: map[uint64]*call{}}, load: load{period: 2, maxConflicts: cmp.Or(cfg.MaxConflicts, defaultMaxConflicts)},
	}
	c.Coordinator = coordinator.New(cfg.Config)
	return c
}

// SetDatagramBytes changes [Config.DatagramBytes].
func (c *Coordinator) SetDatagramBytes(bytes int) { c.cfg.DatagramBytes = bytes }

// SetEncrypted says whether encryption takes some of the room in datagrams.
func (c *Coordinator) SetEncrypted(encrypted bool) { c.encrypted = encrypted }

// CommitApart lets [Coordinator.Commit] merge no transactions from now on.
func (c *Coordinator) CommitApart() { c.apart = true }

// datagramBytes returns how much of a datagram frames may fill before they are encrypted.
func (c *Coordinator) datagramBytes() int {
	if c.encrypted {
		return c.cfg.DatagramBytes - wire.MaxEncryptionBytes
	}
	return c.cfg.DatagramBytes
}

// usesGSOBatches reports whether requests and answers may exceed a datagram. With very small ones,
// too many pieces would be lost together.
func (c *Coordinator) usesGSOBatches() bool {
	return !c.cfg.NoGSOBatches && c.cfg.DatagramBytes >= pathmtu.Safe
}

// Shared returns what the coordinator has shared.
func (c *Coordinator) Shared() Stats { return c.stats }

// newCall adds a call.
func (c *Coordinator) newCall(now wire.Time, token uint64) *call {
	if token >= firstBatchToken || c.calls.Get(token) != nil {
		panic(fmt.Sprintf("share: token %d is in use", token))
	}
	c.load.advance(now)
	k := c.pool.getCall()
	k.token, k.layout = token, c.Layout()
	c.calls.Add(token, k)
	return k
}

// enqueue lets a call wait for the others of its iteration.
func (c *Coordinator) enqueue(queue *[]*call, k *call) {
	k.state, c.due = queued, true
	*queue = append(*queue, k)
}

// join makes a call a member of a batch that was not sent yet.
func (b *batch) join(k *call, key int) {
	b.members = append(b.members, member{k, key})
	b.left++
	if !slices.Contains(k.batches, b) {
		k.batches = append(k.batches, b)
	}
	k.state = batched
}

// leaveBatches removes a call from all its batches.
func (k *call) leaveBatches() {
	for _, b := range k.batches {
		for i := range b.members {
			if b.members[i].call == k {
				b.members[i].call = nil
				b.left--
			}
		}
	}
	k.batches = k.batches[:0]
}

// register gives a batch the token with which it is sent now.
func (c *Coordinator) register(now wire.Time, b *batch) {
	b.token, b.sent, b.checked = c.token, now, now
	c.token++
	c.batches[b.token] = b
}

// sendAlone passes a call to the coordinator as it is.
func (c *Coordinator) sendAlone(now wire.Time, k *call) {
	k.state = alone
	switch {
	case c.outdated(k):
	case k.commits:
		c.Coordinator.Commit(now, k.token, coordinator.Commit{Work: k.work})
	default:
		c.Coordinator.Read(now, k.token, k.read)
	}
}

// separate lets a call that is in no queue and no batch go alone.
func (c *Coordinator) separate(k *call) {
	k.state, c.due = lone, true
	c.lone = append(c.lone, k)
}

// sendLone sends the calls that go alone. A call waits while the coordinator has no room, so that
// it is not refused because it has waited here, and while its own earlier attempts hold locks.
func (c *Coordinator) sendLone(now wire.Time) {
	var refused *call // thousands can wait for the same shards
	c.lone = slices.DeleteFunc(c.lone, func(k *call) bool {
		if refused != nil && slices.Equal(k.shards, refused.shards) || !c.hasRoomFor(now, k) {
			refused = k
			return false
		}
		if slices.ContainsFunc(k.failed, c.IsFinishing) {
			return false
		}
		c.sendAlone(now, k)
		return true
	})
}

// hasRoomFor reports whether the coordinator would take a call. A read names no shards.
func (c *Coordinator) hasRoomFor(now wire.Time, k *call) bool {
	if !k.commits {
		return c.HasRoom(now, coordinator.ClassRead)
	}
	_, ok := c.MakeRoom(now, coordinator.ClassWrite, k.shards)
	return ok
}

// NoRoom returns why [coordinator.Coordinator.MakeRoom] has found no room.
func (c *Coordinator) NoRoom(now wire.Time, class coordinator.Class, shards []wire.ShardID) coordinator.Cause {
	at, _ := c.MakeRoom(now, class, shards)
	// Unless that shard is silent itself, it waits for the oldest transaction, wherever that is.
	if cause := c.Obstacle(); cause.Group == at || cause.Silent && c.StuckAt(now, at) == 0 {
		return cause
	}
	return coordinator.Cause{Group: at, Detail: "too many transactions of this client are unfinished"}
}

// Tick sends the calls that have arrived, and does what [coordinator.Coordinator.Tick] does. It
// must follow the messages and calls of each iteration, while [Coordinator.HasCalls].
func (c *Coordinator) Tick(now wire.Time) {
	c.now = now
	if c.HasCalls() {
		c.sendCalls(now)
	}
	c.due = false
	c.Coordinator.Tick(now)
}

// HasCalls reports whether there is a call, or an operation whose callers have left. Only then must
// a Tick follow each message.
func (c *Coordinator) HasCalls() bool {
	return c.calls.Len() > 0 || len(c.batches) > 0 || len(c.counters) > 0
}

// sendCalls sends the calls that may go now.
func (c *Coordinator) sendCalls(now wire.Time) {
	c.load.advance(now)
	c.separateOverdue(now)
	c.callers() // it counts those in the queues
	if len(c.reads) > 0 {
		c.sendReads(now)
	}
	if len(c.commits) > 0 {
		c.sendCommits(now)
	}
	c.sendLone(now)
	c.sendCounters(now)
}

// NextDeadline returns when [Coordinator.Tick] must be called next, and false if nothing is due.
func (c *Coordinator) NextDeadline() (wire.Time, bool) {
	if c.due {
		return c.now, true
	}
	due, ok := c.Coordinator.NextDeadline()
	if sent := c.reader.sent; len(sent) > 0 && (!ok || c.overdueAt(sent[0]) < due) {
		return c.overdueAt(sent[0]), true
	}
	return due, ok
}

// Cancel completes an operation at once, or with the next call of [Coordinator.Ready]. The other
// members of its batch go on.
func (c *Coordinator) Cancel(now wire.Time, token uint64) {
	k := c.calls.Get(token)
	if k == nil || k.state == alone {
		c.Coordinator.Cancel(now, token)
		return
	}
	done := coordinator.Completion{Result: coordinator.ResultCancelled, Shard: k.cause.Group, Cause: k.cause}
	is := func(other *call) bool { return other == k }
	switch {
	case k.state == batched && k.commits:
		c.leaveCommit(now, k)
		return
	case k.state == batched: // its batches end when they are answered or overdue
		done.Cause = c.CauseOfRead(k.batches[0].token)
		done.Shard = done.Cause.Group
		k.leaveBatches()
	case k.state == lone:
		c.lone = slices.DeleteFunc(c.lone, is)
		if cause, down := c.Down(now, coordinator.ClassWrite, k.shards...); down {
			done.Shard, done.Cause = cause.Group, cause
		} else if k.commits && !c.hasRoomFor(now, k) {
			done = coordinator.Completion{Result: coordinator.ResultOverloaded, Cause: c.NoRoom(now, coordinator.ClassWrite, k.shards)}
		} else if i := slices.IndexFunc(k.failed, c.IsFinishing); i >= 0 {
			done.Cause = c.CauseOfTransaction(k.failed[i])
			done.Shard = done.Cause.Group
		}
	case k.counter != nil:
		k.counter.calls, c.due = slices.DeleteFunc(k.counter.calls, is), true
		done.Cause = c.CauseOfRead(k.counter.token)
		done.Shard = done.Cause.Group
	case k.commits:
		c.commits = slices.DeleteFunc(c.commits, is)
	default:
		c.reads = slices.DeleteFunc(c.reads, is)
	}
	c.complete(k, &done)
}

// complete ends a call.
func (c *Coordinator) complete(k *call, done *coordinator.Completion) {
	c.calls.Take(k.token)
	c.load.end(k)
	c.out.done = append(c.out.done, *done)
	c.out.done[len(c.out.done)-1].Token = k.token
	c.out.calls = append(c.out.calls, k)
}

// HasReady reports whether [Coordinator.Ready] would return anything.
func (c *Coordinator) HasReady() bool { return len(c.out.done) > 0 || c.Coordinator.HasReady() }

// Ready returns what must be sent and which operations are complete, as
// [coordinator.Coordinator.Ready] does. A Tick may be due afterwards.
func (c *Coordinator) Ready() coordinator.Ready {
	r := c.Coordinator.Ready()
	r.Done = c.distributeAll(r.Done)
	return r
}

// Completions is [coordinator.Coordinator.Completions]. The completions of the last Ready become
// invalid.
func (c *Coordinator) Completions() []coordinator.Completion {
	return c.distributeAll(c.Coordinator.Completions())
}

// distributeAll takes the completions of operations, and returns those of calls.
func (c *Coordinator) distributeAll(done []coordinator.Completion) []coordinator.Completion {
	if !c.HasCalls() && len(c.out.done) == 0 && len(c.last.done) == 0 {
		return done // all have passed through
	}
	for i := range done {
		c.distribute(&done[i])
	}
	for _, k := range c.last.calls {
		c.pool.putCall(k)
	}
	clear(c.last.calls)
	clear(c.last.done)
	c.out, c.last = completions{c.last.done[:0], c.last.calls[:0]}, c.out
	return c.last.done
}

// distribute passes the result of an operation on to the calls that it has served.
func (c *Coordinator) distribute(done *coordinator.Completion) {
	if done.Token < firstBatchToken {
		if k := c.calls.Get(done.Token); k != nil {
			c.endAlone(k, done)
		} else {
			c.out.done = append(c.out.done, *done)
		}
		return
	}
	if c.turnAnswered(done) {
		return
	}
	b := c.batches[done.Token]
	delete(c.batches, done.Token)
	if succeeded(done) {
		c.load.roundTrip.add(c.now.Sub(b.sent))
	}
	switch {
	case b.counted != nil:
		c.endCounted(b, done)
	case b.commits:
		c.endCommits(b, done)
	default:
		c.endReads(b, done)
	}
	c.pool.putBatch(b)
}

func succeeded(done *coordinator.Completion) bool {
	return done.Result == coordinator.ResultValues || done.Result == coordinator.ResultCommitted
}

// endAlone completes a call that was sent alone.
func (c *Coordinator) endAlone(k *call, done *coordinator.Completion) {
	if len(k.work.Writes) > 0 && len(k.failed) == 0 && !done.Outage {
		c.load.conflicts.add(done.Result == coordinator.ResultConflict)
	}
	if k.sent != 0 && succeeded(done) {
		c.load.roundTrip.add(c.now.Sub(k.sent))
	}
	c.reader.measure(done.Values)
	c.complete(k, done)
}
