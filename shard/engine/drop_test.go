package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
)

// strict turns the failure of a test into a panic, so that a mutant can cause one.
type strict struct{ testing.TB }

func (strict) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (strict) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func see(holds bool, what string) {
	if !holds {
		panic("it is not so that " + what)
	}
}

func (n *node) dropped() bool { return n.engine != nil && n.engine.Participant().Dropped() }

// fallBehind stops node c until it needs a snapshot. It returns how many keys its disk has at
// least.
func (c *cluster) fallBehind() (keys uint64) {
	keys = c.client.written
	c.run(2 * journalDelay)
	c.node("c").kill()
	c.writes(100)
	up(c.node("c"))
	return keys
}

// dropping returns a nearly full cluster whose node c has just dropped its keys.
func dropping(t *testing.T, d durability) (c *cluster, keys uint64) {
	c = newCluster(strict{t}, d, "abc", func(c *cluster) { c.free = 200 << 10 })
	c.writes(300)
	keys = c.fallBehind()
	c.await("c drops its keys", c.node("c").dropped)
	return c, keys
}

// dropFaults strike while node c lacks its keys. Afterwards all nodes must have all keys.
var dropFaults = map[string]func(c *cluster, keys uint64){
	"the source dies": func(c *cluster, _ uint64) {
		c.leader().kill()
		c.settles("abc") // which needs the vote of c
	},
	"the power fails": func(c *cluster, keys uint64) {
		c.each("abc", (*node).cutPower)
		c.each("abc", up)
		c.goesOnWith(keys)
	},
	"only its copy is left": func(c *cluster, keys uint64) {
		c.each("ab", (*node).loseDisk)
		c.each("ab", up)
		c.await("the loss is accepted", func() bool {
			e := c.node("c").engine
			return e != nil && e.State().Lost && e.AcceptLoss(c.instant()) == nil
		})
		c.goesOnWith(keys)
	},
}

// goesOnWith expects that all members serve again, and have the first keys.
func (c *cluster) goesOnWith(keys uint64) {
	c.await("there is a leader", func() bool { return c.leader() != nil })
	c.client.forget()
	c.settles("abc")
	c.each("abc", func(n *node) {
		for seq := range keys {
			see(n.engine.Participant().Value(keyOf(seq+1)).Found, "the old keys are there")
		}
	})
}

func TestSlowDroppedKeysSurviveFaultsAtEveryPoint(t *testing.T) {
	for name, fault := range dropFaults {
		for _, d := range []durability{async, synced} {
			for steps, more := wire.Duration(0), true; more; steps++ {
				if why := mutant.Complaint(func() {
					c, keys := dropping(t, d)
					c.run(steps * hop)
					more = c.node("c").dropped() || c.node("c").journal.replaced
					fault(c, keys)
				}); why != "" {
					t.Fatalf("%s with %s after %d steps: %s", name, d, steps, why)
				}
				if steps > 12 { // it waits for its disk
					steps += 64
				}
			}
		}
	}
}

// dropStories are named after the mutants that they detect.
var dropStories = map[string]func(*testing.T){
	"keys-never-dropped": func(t *testing.T) {
		c, _ := dropping(t, async)
		c.settles("abc")
		see(c.reloads == 0, "the copy needs no restart")
	},
	"acts-without-keys": func(t *testing.T) {
		c, keys := dropping(t, async)
		dropFaults["only its copy is left"](c, keys)
		see(c.reloads > 0, "it starts again")
	},
	"checkpoint-without-keys": func(t *testing.T) {
		c, _ := dropping(t, synced)
		_, _, ok := c.node("c").engine.Checkpoint()
		see(!ok, "it writes no checkpoint")
	},
	"dump-without-keys": func(t *testing.T) {
		c, _ := dropping(t, synced)
		c.each("ab", (*node).kill)
		n, scan := c.node("c"), txn.ScanRequestBody.Append(nil, &txn.ScanRequest{Copy: true, Limit: 1})
		c.await("a dump gets its keys", func() bool {
			n.inbox = append(n.inbox, letter{frame: wire.Frame{Header: wire.Header{Kind: wire.KindScan, Sender: wire.ClientSender}, Body: scan}})
			for _, a := range c.client.inbox {
				if page := new(txn.ScanReply); a.kind == wire.KindScanReply && txn.ScanReplyBody.Decode(a.body, page) == nil {
					see(len(page.Pairs) == 1, "no answer is empty")
					return true
				}
			}
			return false
		})
	},
	"scan-outlives-keys": func(t *testing.T) {
		c := newCluster(strict{t}, synced, "abc", func(c *cluster) { c.free = 200 << 10 })
		c.writes(300)
		c.fallBehind()
		n, scan := c.node("c"), txn.ScanRequestBody.Append(nil, &txn.ScanRequest{Copy: true, Limit: 300})
		c.await("c drops its keys", func() bool {
			if n.engine != nil {
				n.engine.SetRoom(func(wire.Addr, int) bool { return n.dropped() })
				n.inbox = append(n.inbox, letter{frame: wire.Frame{Header: wire.Header{Kind: wire.KindScan, Sender: wire.ClientSender}, Body: scan}})
			}
			return n.dropped()
		})
		see(n.engine.Traffic().Waited > 0 && n.engine.Transactions().Waiting == 0, "a scan has waited, and no longer does")
		c.settles("abc")
	},
	"learner-ends-snapshot": func(t *testing.T) {
		c, _ := dropping(t, synced)
		n, fetch := c.node("c"), wire.Frame{Body: wire.AppendValue(nil, &paxos.Fetch{Purpose: paxos.Learn, At: 1})}
		fetch.Header = wire.Header{Kind: wire.KindFetch, Sender: paxos.Guest, Cluster: theCluster, Shard: theShard, Incarnation: 1}
		c.await("c has its snapshot", func() bool {
			n.inbox = append(n.inbox, letter{"d", fetch})
			return !n.dropped()
		})
		see(c.reloads == 0, "the requests of a learner cause no restart")
	},
	"unsaved-keys-dropped": secondSnapshotWaits,
	"copy-beside-unsaved":  secondSnapshotWaits,
}

// secondSnapshotWaits lets a node fall behind again before its first snapshot is in a checkpoint.
func secondSnapshotWaits(t *testing.T) {
	c, _ := dropping(t, async)
	n := c.node("c")
	n.diskHangs = true
	c.await("it has the first snapshot", func() bool { return !n.dropped() && n.state().Status == paxos.Normal })
	c.await("it falls behind", func() bool { n.inbox = nil; return c.leader().state().Oldest > n.state().Last })
	in := n.engine.State().Snapshots.BytesIn
	c.leader().kill()
	c.await("the second one begins", func() bool { return n.engine.State().Snapshots.BytesIn > in })
	c.run(50 * wire.Millisecond)
	see(!n.dropped() && n.engine.State().Snapshots.Restored == 1, "the second snapshot waits")
	n.diskHangs = false
	c.settles("abc")
}

func TestMemoryStories(t *testing.T) {
	for _, stories := range []map[string]func(*testing.T){dropStories, budgetStories, gapStories, copyStories, syncStories} {
		for name, play := range stories {
			if why := mutant.Complaint(func() { play(t) }); why != "" {
				t.Errorf("%s: %s", name, why)
			}
		}
	}
}
