package engine_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
)

// smooth checks that the client has needed no timeout, was refused only with the next leader, and
// has waited for less than a heartbeat.
func (c *cluster) smooth() {
	c.tb.Helper()
	w := &c.client
	if w.timeouts > 0 || w.longest >= c.timing.Heartbeat || slices.ContainsFunc(w.refusals, func(r txn.Reason) bool { return r != txn.ReasonNotLeader }) {
		c.tb.Errorf("%d timeouts, refusals %v, %d µs without a write", w.timeouts, w.refusals, w.longest/wire.Microsecond)
	}
}

func TestMembersChange(t *testing.T) {
	for _, d := range []durability{inMemory, async, synced} {
		for _, steps := range []string{"abc abd", "abc dbc", "a abc", "abc abcde", "abcde abc", "abcde edc", "abc abdef abd cbd cba"} {
			t.Run(string(d)+" "+steps, func(t *testing.T) {
				lists := strings.Fields(steps)
				c := newCluster(t, d, lists[0])
				for _, next := range lists[1:] {
					c.plan(next)
					c.settles(next)
				}
				c.smooth()
			})
		}
	}
}

func TestLeaderHandsOverWithoutWaitingForLeases(t *testing.T) {
	c := newCluster(t, async, "abcde", func(c *cluster) { c.timing.Lease = 80 * wire.Millisecond })
	for _, name := range list("dba") {
		c.metadata.Leader = name
		c.await(name+" leads", func() bool { return c.leader() == c.node(name) })
		c.writes(5)
	}
	c.smooth()
}

// waits waits until a node says that the change waits for something.
func (c *cluster) waits(name string, what paxos.Wait, nodes ...string) {
	c.tb.Helper()
	c.await(name+" waits for "+what.String(), func() bool {
		n := c.node(name)
		return n.engine != nil && n.engine.Change().Waits == what && slices.Equal(n.engine.Change().Nodes, nodes)
	})
}

func TestChangeSaysWhatItWaitsFor(t *testing.T) {
	c := newCluster(t, async, "abc")
	c.plan("ade")
	c.waits("a", paxos.WaitsForPlan)
	c.node("f").down, c.node("f").diskHangs = true, true
	c.plan("abf")
	c.waits("a", paxos.WaitsForAnswer, "f")
	up(c.node("f"))
	c.run(300 * wire.Millisecond)
	c.waits("a", paxos.WaitsForCopy, "f")
	if got := c.node("f").engine.Change(); !got.Learner || got.Ready || got.Copied < 100_000 {
		t.Errorf("a learner without its checkpoint: %+v", got)
	}
	c.node("f").diskHangs = false
	c.settles("abf")
	c.smooth()
}

// entered reports whether the promise of a node is that of a configuration after the first.
func (n *node) entered() bool { return n.promise != nil && n.promise.Entered != paxos.Claim{} }

// sealed reports whether the log of a node ends with a change.
func (n *node) sealed() bool {
	var b paxos.Batch
	return n.engine != nil && paxos.DecodeBatch(n.engine.Core().Body(n.state().Last), &b) == nil && len(b.Reconfigure) > 0
}

// faultAtEveryStep replaces c by d, and lets a fault happen at each moment from the entry with the
// change until c has left.
func faultAtEveryStep(t *testing.T, d durability, fault func(*cluster)) {
	for delay := range 12 {
		c := newCluster(t, d, "abc")
		c.plan("abd")
		c.await("the log ends with the change", c.node("a").sealed)
		c.step() // the last answer is on its way
		c.beforeChange = c.client.written
		c.run(wire.Duration(delay) * hop)
		fault(c)
		c.settles("abd")
	}
}

func TestChangeSurvivesTheFailureOfOneNode(t *testing.T) {
	for _, name := range list("abcd") {
		t.Run(name, func(t *testing.T) {
			faultAtEveryStep(t, async, func(c *cluster) {
				c.node(name).loseDisk()
				up(c.node(name))
			})
		})
	}
}

func TestChangeSurvivesAPowerCut(t *testing.T) {
	for _, d := range []durability{async, synced} {
		t.Run(string(d), func(t *testing.T) {
			faultAtEveryStep(t, d, func(c *cluster) {
				entered, written := c.node("a").entered(), c.client.written
				c.each("abcd", (*node).cutPower)
				c.each("abcd", up)
				if d == async {
					c.client.forget()
				}
				c.settles("abd")
				if entered { // all that precedes the change is on the disks of a majority
					c.keeps(min(written, c.beforeChange))
				}
			})
		})
	}
}

// missesChange replaces c by d. b is named, and is killed before it gets the entry.
func missesChange(t *testing.T) *cluster {
	c := newCluster(t, async, "abc")
	c.plan("abd")
	c.await("the log ends with the change", c.node("a").sealed)
	c.node("b").kill()
	c.settles("abd")
	c.writes(200)
	return c
}

// The log up to the change is gone, and there is no leader without the vote of b.
func TestNamedMemberEntersWithASnapshot(t *testing.T) {
	c := missesChange(t)
	c.node("a").kill()
	c.run(300 * wire.Millisecond)
	up(c.node("b"))
	c.settles("abd")
}

// acceptLoss waits until an operator can decide at a node, and does so.
func (c *cluster) acceptLoss(name string) {
	c.tb.Helper()
	n := c.node(name)
	c.await("the loss can be accepted at "+name, func() bool { return n.engine != nil && n.engine.AcceptLoss(c.instant()) == nil })
	c.client.forget()
}

// keeps checks that the shard has the client's keys up to one.
func (c *cluster) keeps(written uint64) {
	c.tb.Helper()
	for seq := range written {
		if _, ok := c.leader().engine.Participant().Store().Latest(keyOf(seq + 1)); !ok {
			c.tb.Fatalf("the shard has %d of %d keys", seq, written)
		}
	}
}

func TestMemberThatMissedTheChangeHasTheOnlyCopy(t *testing.T) {
	c := missesChange(t)
	c.each("ad", (*node).loseDisk)
	c.each("abd", up)
	c.acceptLoss("a")
	c.settles("abd")
	c.keeps(200)
}

// b enters with the log of d, which recovers. Two undamaged copies need no operator.
func TestMemberThatMissedTheChangeTakesPartInAColdStart(t *testing.T) {
	c := missesChange(t)
	written := c.client.written
	c.run(2 * journalDelay)
	c.node("a").loseDisk()
	c.node("d").cutPower()
	c.each("abd", up)
	c.client.forget()
	c.settles("abd")
	c.keeps(written)
}

func TestLearnerHasTheOnlyCopy(t *testing.T) {
	c := newCluster(t, async, "a")
	c.node("c").down = true
	c.plan("abc")
	c.run(100 * wire.Millisecond)
	written := c.client.written
	c.node("a").loseDisk()
	up(c.node("a"))
	c.await("the shard is lost", func() bool { return c.node("a").engine != nil && c.node("a").state().Lost })
	if _, err := c.node("a").engine.BestCopy(); !errors.Is(err, paxos.ErrNotLost) || !strings.Contains(err.Error(), "node c") {
		t.Errorf("while a node is down that may have entered: %v", err)
	}
	c.plan("") // b keeps its copy, because no leader releases it
	c.acceptLoss("a")
	c.settles("a")
	c.keeps(written - 5)
}

func TestReplicaThatLeavesHasTheOnlyCopy(t *testing.T) {
	c := newCluster(t, async, "abc")
	c.plan("abd")
	c.await("a has entered", c.node("a").entered)
	written := c.client.written
	c.node("c").kill()
	c.settles("abd")
	c.each("abd", (*node).loseDisk)
	c.each("abcd", up)
	c.acceptLoss("b")
	c.settles("abd")
	c.keeps(written)
}

func TestOperatorPublishesMembersWhoseDisksAreLost(t *testing.T) {
	c := newCluster(t, async, "abc")
	c.plan("abd")
	c.await("a has entered", c.node("a").entered)
	written := c.client.written
	c.each("bd", (*node).loseDisk)
	c.plan("")
	c.each("bd", up)
	c.run(wire.Second)
	c.waits("a", paxos.WaitsForEntry, "b", "d")
	if c.past.Epoch != 0 || c.node("c").engine == nil || !c.node("a").engine.PublishMembers() {
		t.Fatalf("only a has entered:\n%v", c)
	}
	c.acceptLoss("a")
	c.settles("abd")
	c.keeps(written)
}

func TestOperatorCallsOffAChangeThatNobodyCanEnter(t *testing.T) {
	c := newCluster(t, async, "abc")
	c.plan("abd")
	c.await("the log ends with the change", c.node("a").sealed)
	c.node("a").diskHangs, c.node("b").diskHangs = true, true
	c.step()
	written := c.client.written
	for _, name := range list("ab") {
		n := c.node(name)
		n.loseDisk()
		up(n)
		n.diskHangs = false
		c.await(name+" has recovered", func() bool { return n.sealed() && n.state().Status == paxos.Normal && !n.journal.replaced })
	}
	var stranded string
	c.await("a leader waits for an operator", func() bool {
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.engine != nil && n.engine.Change().Waits == paxos.WaitsForOperator })
		stranded = c.nodes[max(i, 0)].name
		return i >= 0
	})
	for _, name := range list("abc") {
		if name != stranded { // it has a leader, and must not look as if the shard served
			c.waits(name, paxos.WaitsForDisks)
		}
	}
	c.acceptLoss(stranded)
	c.settles("abd")
	c.keeps(written)
}

func TestLearnerStaysUntilALeaderReleasesIt(t *testing.T) {
	c := newCluster(t, async, "a")
	c.plan("abc")
	c.await("the log ends with the change", c.node("a").sealed)
	c.node("a").kill()
	c.plan("")
	c.run(300 * wire.Millisecond)
	c.waits("b", paxos.WaitsForRelease)
	up(c.node("a"))
	c.settles("abc")

	c.node("e").down = true
	c.plan("abcde")
	c.run(100 * wire.Millisecond)
	c.plan("")
	c.settles("abc")
}
