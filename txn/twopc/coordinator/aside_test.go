package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn/twopc"
	replicated "github.com/anodekv/anode/txn/twopc/participant"
)

// A shard is cut off at any moment of a transaction. The client goes on at the others, far beyond
// its limits. When the shard is back, the transaction is whole, and the client learns its outcome.
func TestWritesPassAShardThatIsDown(t *testing.T) {
	if wrong := playOutages(t); wrong != "" {
		t.Error(wrong)
	}
}

func playOutages(t *testing.T) string {
	for _, level := range []wire.Level{twopc.UnfinishedLevel, twopc.UnfinishedLevel - 1} {
		for _, stuck := range [][]int{{2}, {0, 2}} {
			for _, later := range [][]int{{0}, {0, 1}} {
				for packets := range 2 * len(stuck) {
					if wrong := playOutage(t, level, stuck, later, packets); wrong != "" {
						return fmt.Sprintf("level %d, shards %v cut after %d packets, then %v: %s", level, stuck, packets, later, wrong)
					}
				}
			}
		}
	}
	return returnAlone(t)
}

// returnAlone lets a transaction reach neither of its shards. Only the second one returns.
func returnAlone(t *testing.T) string {
	o := newOutage(t, twopc.UnfinishedLevel)
	o.loses = func(*packet) bool { return true }
	o.write("stuck", 0, 1)
	o.pass(stuckAfter)
	o.loses = func(p *packet) bool { return p.target.Group == 0 }
	failed := 0
	for range 3 * outageLimit {
		if o.write("later", 1).Result != ResultCommitted {
			failed++
		}
	}
	if failed > 1 { // the first one at the limit lets the client ask
		return fmt.Sprintf("%d writes fail at the shard that has returned", failed)
	}
	return ""
}

// outageLimit is the client's limit of records at one shard.
const outageLimit = 4

// outage is a bank without faults whose only client does what the test says.
type outage struct {
	*bank
	client *bankClient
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
	return o.call(func(token uint64) { o.client.c.Commit(o.now, token, putWork(o.keysAt(name, shards)...)) })
}

func newOutage(t *testing.T, level wire.Level) outage {
	b := newBank(t, 0, 0, 0)
	b.open(600*wire.Second, 1)
	o, c := outage{b, b.clients[0]}, b.clients[0].c
	o.client.left, c.cfg.MaxRecords = 0, outageLimit
	for _, s := range b.shards {
		s.apply(0, [][]byte{replicated.Encode(wire.KindLevel, enc(&twopc.Level{To: level}))})
	}
	o.write("sessions", 0, 1, 2)
	return o
}

func playOutage(t *testing.T, level wire.Level, stuck, later []int, packets int) string {
	o := newOutage(t, level)
	b, c := o.bank, o.client.c
	b.loses = func(p *packet) bool {
		if p.target.Group != 2 && p.asker != shardAddr(Target{Group: 2}) {
			return false
		}
		packets--
		return packets < 0
	}
	first := o.write("stuck", stuck...)
	o.pass(stuckAfter + wire.Second)
	for i := range 3 * outageLimit {
		if done := o.write("later", later...); done.Result != ResultCommitted && (level >= twopc.UnfinishedLevel || len(stuck) == 1) {
			return fmt.Sprintf("write %d: %v, %v", i, done.Result, done.Cause)
		}
	}
	o.pass(6 * wire.Second) // so that the commit is no longer among the recent ones
	o.write("later", 0, 1)

	// The other shards and new transactions reach the shard before the client's repetitions do.
	b.loses = func(p *packet) bool {
		id, _ := replicated.Identify(replicated.Encode(p.kind, p.body))
		return p.target.Group == 2 && (id == first.ID || p.kind == wire.KindCommit || p.kind == wire.KindAbort || p.kind == wire.KindResolve)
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
