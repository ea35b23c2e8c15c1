package netns

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/offload"
)

// entries are those that reached a follower by any path, and by the programs alone.
func (c *cluster) entries(i int) (all, fast uint64) {
	o := c.replica(i).Offload
	return o.Offloaded + o.Claimed + o.Plain, o.Offloaded
}

func (c *cluster) puts(db *client.Client, n int) {
	c.tb.Helper()
	for i := range n {
		c.must(db.Put(c.within(), fmt.Sprint("key", i), []byte("value")))
	}
}

// A cut link also hides packets from the kernel programs of a node. The node's own firewall does
// not. After the repair the node catches up, and its offload acknowledges for it again.
func TestCutsStopOffloads(t *testing.T) {
	// The leader stays, also on a busy machine.
	c := start(t, Config{Offload: offload.On,
		Settings: map[string]string{"election-timeout": "2s"}})
	db := c.open()
	leader, f := c.roles()
	l, n := c.Nodes()[leader].Name, c.Nodes()[f].Name
	for _, way := range []struct {
		name  string
		cut   func(context.Context) error
		hears bool
	}{
		{"cut off", func(ctx context.Context) error { return c.CutOff(ctx, n) }, false},
		{"one way", func(ctx context.Context) error { return c.Cut(ctx, []string{l}, []string{n}) }, false},
		{"without UDP", func(ctx context.Context) error { return c.BlockUDP(ctx, n) }, true},
	} {
		t.Run(way.name, func(t *testing.T) {
			c.eventually("the kernel acknowledges", func() bool {
				_, before := c.entries(f)
				c.puts(db, 1)
				time.Sleep(5 * time.Millisecond)
				_, after := c.entries(f)
				return after > before
			})
			c.must(way.cut(c.within()))
			before, fast := c.entries(f)
			c.puts(db, 20)
			after, faster := c.entries(f)
			if way.hears != (faster > fast) || !way.hears && after != before {
				t.Errorf("%d entries more reached it, %d of them the fast way", after-before, faster-fast)
			}
			c.must(c.Heal(c.within()))
			want := c.replica(leader).Log.Chosen
			c.eventually("it is brought up to date", func() bool { return c.replica(f).Log.Chosen >= want })
		})
		leader, f = c.roles()
		l, n = c.Nodes()[leader].Name, c.Nodes()[f].Name
	}
}

// BlockUDP keeps datagrams from the processes of a node until Unblock is called.
func TestBlockedUDPIsNotReceived(t *testing.T) {
	c := start(t, Config{Offload: offload.Off})
	s := newFrameSender(c, "n0")
	c.must(c.BlockUDP(c.within(), "n0"))
	if got := s.exchange(testKind, 0); len(got) != 0 {
		t.Errorf("%d of %d arrived", len(got), framesSent)
	}
	c.must(c.Unblock(c.within(), "n0"))
	if got := s.exchange(testKind, framesSent); len(got) != framesSent {
		t.Errorf("%d of %d datagrams arrived after Unblock", len(got), framesSent)
	}
	// With kinds it hears nothing of these, and all else.
	c.must(c.BlockUDP(c.within(), "n0", wire.KindAccepted, testKind))
	if got := s.exchange(testKind, 0); len(got) != 0 {
		t.Errorf("%d of %d datagrams of a blocked kind arrived", len(got), framesSent)
	}
	if got := s.exchange(wire.KindEcho, framesSent); len(got) != framesSent {
		t.Errorf("%d of %d datagrams of another kind arrived", len(got), framesSent)
	}
	if err := c.BlockUDP(c.within(), Clients); !errors.Is(err, ErrConfig) {
		t.Errorf("UDP of the clients is blocked: %v", err)
	}
}

// After a split, the side with a majority serves and the other does not. Without a majority on any
// side, nobody serves until the network is healed.
func TestSplit(t *testing.T) {
	c := start(t, Config{Replicas: 5, Offload: offload.On})
	db := c.open()
	c.puts(db, 1)
	few, many := []string{"n0", "n1"}, []string{"n2", "n3", "n4"}
	c.must(c.Split(c.within(), few, many))
	// An old leader among the few can decide puts on the fast path, for as long as the many have no
	// other one.
	c.puts(db, 5)
	c.eventually("only one of the many leads", func() bool {
		return !slices.ContainsFunc([]int{0, 1}, func(i int) bool { return c.replica(i).Serving }) &&
			slices.ContainsFunc([]int{2, 3, 4}, func(i int) bool { return c.replica(i).Serving })
	})
	c.must(c.CutOff(c.within(), "n4")) // nobody has a majority now
	short, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := db.Put(short, "lonely", nil); err == nil {
		t.Error("a put succeeds without a majority")
	}
	c.must(c.Heal(c.within()))
	c.puts(db, 5)
	c.must(c.Await(c.within()))
	if err := c.CutOff(c.within(), "n9"); !errors.Is(err, ErrConfig) {
		t.Errorf("a node that there is not is cut off: %v", err)
	}
}
