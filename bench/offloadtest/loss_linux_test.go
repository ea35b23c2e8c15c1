package offloadtest

import (
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
)

// After an accepted loss of a shard's data, all offloads work as before. In the new generation the
// ops are too large for a state word, and are counted from the start of the generation. A node that
// is then killed and restarted recovers.
func TestOffloadsWorkAfterAnAcceptedLoss(t *testing.T) {
	const n = 1000
	c := start(t, local.Config{Nodes: 3, Shards: 1, HostOf: own, Offload: offload.On})
	c.putOffloaded(n)
	for _, survivors := range []int{0, 1} {
		c.loseAndAccept(survivors)
		_, err := c.open().Get(within(t, patience), "key0")
		if survivors == 0 && !errors.Is(err, client.ErrNotFound) || survivors > 0 && err != nil {
			t.Errorf("with %d survivors: %v", survivors, err)
		}
		c.putOffloaded(n)
	}
	c.Kill(0)
	c.putOffloaded(n)
	if err := c.StartNode(within(t, patience), 0); err != nil {
		t.Fatal(err)
	}
	c.eventually("the node has recovered", func() bool { return c.Recovered(within(t, patience), 0) })
	c.putOffloaded(n)
	for _, s := range c.status() {
		if f := &s.Offload; s.Epoch.Generation() != 2 || f.Why != "" || f.OffloadStats.Err != nil || f.Refused > 0 || !f.Armed && !f.Counting {
			t.Errorf("in generation %d, replica %d: %+v", s.Epoch.Generation(), s.Replica, f)
		}
		if f := &s.Offload; f.Counting && (f.Counted == 0 || f.Unicasts > f.Broadcasts/20) {
			t.Errorf("the leader has counted %d acknowledgements, and copied %d entries of %d", f.Counted, f.Broadcasts, f.Broadcasts+f.Unicasts)
		}
	}
}

// loseAndAccept takes the memory of all nodes at once, except for some survivors, and lets the
// shard go on from what is left.
func (c *cluster) loseAndAccept(survivors int) {
	c.tb.Helper()
	for i := range c.n - survivors {
		c.Kill(i)
	}
	for i := range c.n - survivors {
		if err := c.StartNode(within(c.tb, patience), i); err != nil {
			c.tb.Fatal(err)
		}
	}
	var err error
	c.eventually("the loss is accepted", func() bool {
		_, err = c.Node(0).AcceptLoss(within(c.tb, patience), 0, nil)
		return err == nil
	})
	for i := range c.n {
		c.eventually(fmt.Sprintf("node %d takes part", i), func() bool { return c.Recovered(within(c.tb, patience), i) })
	}
}

// putOffloaded puts n keys, and demands that followers store their entries in the kernel.
func (c *cluster) putOffloaded(n int) {
	c.tb.Helper()
	db := c.open()
	for try := 1; !c.putFast(db, n); try++ {
		if try == 10 { // a busy machine may have changed the leader
			c.tb.Errorf("entries do not come the fast way")
			c.show()
			break
		}
	}
	for i := range n {
		v, err := db.Get(within(c.tb, patience), fmt.Sprint("key", i))
		if err != nil || string(v) != fmt.Sprint(i) {
			c.tb.Fatalf("key%d is %q, %v", i, v, err)
		}
	}
}

// putFast puts n keys, and reports whether nearly all of their entries came through the kernel.
func (c *cluster) putFast(db *client.Client, n int) bool {
	c.tb.Helper()
	beforeFast, before := c.entries()
	for i := range n {
		if err := db.Put(within(c.tb, patience), fmt.Sprint("key", i), []byte(fmt.Sprint(i))); err != nil {
			c.tb.Fatal(err)
		}
	}
	var fast, all uint64
	c.eventually("followers have taken over what their kernels stored", func() bool {
		fast, all = c.entries()
		fast, all = fast-beforeFast, all-before
		return all >= uint64(n)
	})
	c.tb.Logf("%d of %d entries came the fast way", fast, all)
	return float64(fast) >= 0.95*float64(all)
}
