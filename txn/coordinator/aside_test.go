package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/leader"
	replicated "github.com/anodekv/anode/txn/participant"
)

// A shard is cut off at any moment of a transaction. The client goes on at the others, far beyond
// its limits. When the shard is back, the transaction is whole, and the client learns its outcome.
func TestWritesPassAShardThatIsDown(t *testing.T) {
	if wrong := playBoth(t, playOutages); wrong != "" {
		t.Error(wrong)
	}
}

// playBoth plays an outage with transactions that cannot be withdrawn, and with some that can.
func playBoth(t *testing.T, play func(t *testing.T, withdrawable bool) string) string {
	for _, withdrawable := range []bool{false, true} {
		if wrong := play(t, withdrawable); wrong != "" {
			return fmt.Sprintf("withdrawable %t: %s", withdrawable, wrong)
		}
	}
	return ""
}

func playOutages(t *testing.T, withdrawable bool) string {
	for _, stuck := range [][]int{{2}, {0, 2}} {
		for _, later := range [][]int{{0}, {0, 1}} {
			for packets := range 2 * len(stuck) {
				if wrong := playOutage(t, withdrawable, stuck, later, packets); wrong != "" {
					return fmt.Sprintf("shards %v cut after %d packets, then %v: %s", stuck, packets, later, wrong)
				}
			}
		}
	}
	return returnAlone(t, withdrawable)
}

// returnAlone lets a transaction reach neither of its shards. Only the second one returns, at any
// time between two retransmissions. Writes to it wait for room, as the callers of a client do. None
// fails, and none waits beyond the next retransmission of the withdrawal.
func returnAlone(t *testing.T, withdrawable bool) string {
	limit := wire.Duration(2 * times.Retry) // to find the leader
	if withdrawable {
		limit += times.RetryMax // the others have no request at the shard, so the client asks at once
	}
	for phase := wire.Duration(0); phase < times.RetryMax; phase += times.RetryMax / 5 {
		o := newOutage(t, withdrawable)
		o.loses = func(*packet) bool { return true }
		o.write("stuck", 0, 1)
		o.pass(times.StuckAfter + phase)
		o.loses = func(p *packet) bool { return p.target.Shard == 0 }
		for i := range 3 * outageLimit {
			if done, took := o.writePatiently("later", 1); done.Result != ResultCommitted || took > limit {
				return fmt.Sprintf("write %d at the shard that has returned: %v after %v, %v", i, done.Result, took, done.Cause)
			}
		}
	}
	return ""
}

// writePatiently waits for room at a shard, and then for the result of a write. It gives up after
// [times.StuckAfter].
func (o outage) writePatiently(name string, g wire.ShardID) (done Completion, took wire.Duration) {
	c, began, sent, ended := o.client.c, o.now, false, false
	for !ended && o.now.Sub(began) < times.StuckAfter {
		if !sent {
			if _, sent = c.MakeRoom(o.now, ClassWrite, []wire.ShardID{g}); sent {
				token := o.client.ask(func(result Completion) { done, ended = result, true })
				c.Commit(o.now, token, Commit{Work: putWork(o.keysAt(name, []int{int(g)})...)})
			}
			o.client.turn()
		}
		o.pass(wire.Millisecond)
	}
	return done, o.now.Sub(began)
}

// outageStories has an outage for each of some mutants.
var outageStories = map[string]func(t *testing.T, withdrawable bool) string{
	"aside-counts-as-open":        keepWriting,
	"full-client-sets-none-aside": keepWriting,
	"aside-without-bound":         exceedSpan,
	"unfinished-abort-forgotten":  returnWithLoss,
	"finished-abort-kept":         returnWithLoss,
	"repeated-vote-blocks":        repeatVote,
}

func TestOutageStories(t *testing.T) {
	for name, play := range outageStories {
		if wrong := playBoth(t, play); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

func lastShardDown(p *packet) bool { return p.target.Shard == 2 }

// goOn waits until all transactions are stuck. Then it writes to shard 0, far beyond the limits.
func (o outage) goOn() string {
	o.pass(times.StuckAfter)
	for i := range 3 * outageLimit {
		room := o.client.c.HasRoom(o.now, ClassWrite)
		if done := o.write("later", 0); !room || done.Result != ResultCommitted {
			return fmt.Sprintf("write %d: room %t, %v, %v", i, room, done.Result, done.Cause)
		}
	}
	return ""
}

// keepWriting fills the client with cancelled transactions.
func keepWriting(t *testing.T, withdrawable bool) string {
	for _, shards := range [][]int{{2}, {0, 2}} {
		o := newOutage(t, withdrawable)
		o.loses, o.client.c.cfg.MaxOpen = lastShardDown, outageLimit
		for i := range 2 * outageLimit {
			o.write(fmt.Sprint("stuck", i), shards...)
		}
		if wrong := o.goOn(); wrong != "" {
			return wrong
		}
		if withdrawable && len(shards) > 1 { // those were withdrawn, and take no places
			if cause, down := o.client.c.Down(o.now, ClassWrite, 0, 2); !down || cause.Group != 2 {
				return "a further write would not wait for the shard that is down"
			}
		} else if done := o.write("refused", shards...); done.Result != ResultOverloaded {
			return fmt.Sprintf("a further write to the shard that is down: %v", done.Result)
		}
	}
	return ""
}

// exceedSpan sets a transaction aside at each shard in turn.
func exceedSpan(t *testing.T, withdrawable bool) string {
	o := newOutage(t, withdrawable)
	c := o.client.c
	o.loses, c.cfg.MaxOpen, c.cfg.MaxSpan = func(*packet) bool { return true }, 1, 1
	for shard := range 3 {
		o.write("stuck", shard)
		o.pass(times.StuckAfter)
	}
	if c.Unfinished() != 2 {
		return fmt.Sprintf("%d unfinished", c.Unfinished())
	}
	return ""
}

// returnWithLoss lets a shard return without its data, so that only the other one has the outcome.
func returnWithLoss(t *testing.T, withdrawable bool) string {
	o := newOutage(t, withdrawable)
	o.loses = lastShardDown
	id := o.write("stuck", 0, 2).ID
	if wrong := o.goOn(); wrong != "" {
		return wrong
	}
	s := newTestShard(2, o.keys, leader.Config{Replicas: func(wire.ShardID) int { return bankReplicas }})
	s.state.RestoreEmpty(1)
	s.Lead(o.now, 0)
	o.shards[2].testShard, o.loses = s, nil
	o.pass(5 * wire.Second)
	if done := o.call(func(token uint64) { o.client.c.Outcome(o.now, token, id) }); done.Result != ResultConflict {
		return fmt.Sprintf("the outcome is %v", done.Result)
	}
	o.write("last", 0)
	if _, kept := o.shards[0].state.Find(id); kept {
		return "the record outlasts the transaction"
	}
	return ""
}

// repeatVote lets a vote arrive only as the report that a read waits.
func repeatVote(t *testing.T, withdrawable bool) string {
	o := newOutage(t, withdrawable)
	o.loses = lastShardDown
	o.write("oldest", 0, 2) // it gets the reminders, whose answers are votes
	o.loses = func(p *packet) bool {
		var r txn.TxnReply
		return lastShardDown(p) || p.kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(p.body, &r) == nil && !r.Awaited
	}
	o.write("stuck", 0, 2)
	key := []byte(o.keysAt("stuck", []int{0})[0])
	o.arrive(packet{asker: bankAddr(0, o.client.incarnation+1), kind: wire.KindRead, body: enc(&txn.ReadRequest{Nonce: 1, Keys: [][]byte{key}})})
	o.pass(20 * wire.Millisecond)
	o.loses = lastShardDown
	o.pass(times.StuckAfter)
	for range outageLimit + 1 { // both are set aside together
		o.write("elsewhere", 1)
	}
	o.write("search", 0) // after the losses, the client has to find the leader again
	return o.goOn()
}

// outageLimit is the client's limit of records at one shard.
const outageLimit = 4

// outage is a bank without faults whose only client does what the test says.
type outage struct {
	*bank
	client *bankClient
	// withdrawable is false for transactions that have to wait for their shards.
	withdrawable bool
}

func (o outage) keysAt(name string, shards []int) (keys []string) {
	for i := 0; len(keys) < len(shards); i++ {
		if key := fmt.Sprint(name, i); int(o.keys.Of([]byte(key))) == shards[len(keys)] {
			keys = append(keys, key)
		}
	}
	return keys
}

func (o outage) pass(d wire.Duration) {
	for end := o.now.Add(d); o.now < end; {
		o.step()
	}
}

// call runs an operation, and cancels it after 20 ms.
func (o outage) call(start func(token uint64)) (done Completion) {
	token := o.client.ask(func(c Completion) { done = c })
	start(token)
	o.client.turn()
	o.pass(20 * wire.Millisecond)
	o.client.c.Cancel(o.now, token)
	o.client.turn()
	return done
}

func (o outage) write(name string, shards ...int) Completion {
	return o.call(func(token uint64) {
		c := o.client.c
		c.Commit(o.now, token, Commit{Work: putWork(o.keysAt(name, shards)...)})
		for _, t := range c.launched.all() {
			t.withdrawal.offered = t.withdrawal.offered && o.withdrawable
		}
	})
}

func newOutage(t *testing.T, withdrawable bool) outage {
	b := newBank(t, 0, 0, 0)
	b.open(600*wire.Second, 1)
	o, c := outage{b, b.clients[0], withdrawable}, b.clients[0].c
	o.client.left, c.cfg.MaxRecords = 0, outageLimit
	o.write("sessions", 0, 1, 2)
	return o
}

func playOutage(t *testing.T, withdrawable bool, stuck, later []int, packets int) string {
	o := newOutage(t, withdrawable)
	b, c := o.bank, o.client.c
	b.loses = func(p *packet) bool {
		if p.target.Shard != 2 && p.asker != shardAddr(Target{Shard: 2}) {
			return false
		}
		packets--
		return packets < 0
	}
	first := o.write("stuck", stuck...)
	o.pass(times.StuckAfter + wire.Second)
	for i := range 3 * outageLimit {
		if done := o.write("later", later...); done.Result != ResultCommitted {
			return fmt.Sprintf("write %d: %v, %v", i, done.Result, done.Cause)
		}
	}
	o.pass(6 * wire.Second) // so that the commit is no longer among the recent ones
	o.write("later", 0, 1)

	// The other shards and new transactions reach the shard before the client's retransmissions do.
	b.loses = func(p *packet) bool {
		id, _ := replicated.Identify(replicated.Encode(p.kind, p.body))
		return p.target.Shard == 2 && (id == first.ID || p.kind == wire.KindCommit || p.kind == wire.KindAbort || p.kind == wire.KindResolve)
	}
	o.write("early", 2)
	o.pass(3 * wire.Second)
	b.loses = nil
	o.pass(3 * wire.Second)
	if id := first.ID; first.Result == ResultUnknown {
		first = o.call(func(token uint64) { c.Outcome(b.now, token, id) })
	}
	for i, key := range o.keysAt("stuck", stuck) {
		if found := b.shards[stuck[i]].state.Value([]byte(key)).Found; found != (first.Result == ResultCommitted) {
			return fmt.Sprintf("the outcome is %v, and shard %d has the write: %t", first.Result, stuck[i], found)
		}
	}
	if done := o.write("last", 0, 1, 2); done.Result != ResultCommitted || c.Unfinished() > 0 || b.shards[0].state.HasOrphans() {
		return fmt.Sprintf("in the end: %v, %d unfinished", done.Result, c.Unfinished())
	}
	return ""
}
