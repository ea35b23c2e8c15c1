package server_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// logbook is a log that tests can read.
type logbook struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logbook) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logbook) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logbook) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), s)
}

// All nodes restart at once. The shard is closed, and every node logs that with the command for the
// operator. When the loss is accepted, the shard serves again, empty.
func TestAllNodesRestartAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(3, 1, 3), bothKeys)
	log := &logbook{}
	start := func() {
		for _, n := range c.topology.Nodes {
			cfg := c.config(n.Name)
			cfg.Timing, cfg.Log = paxos.DefaultTiming(), slog.New(slog.NewTextHandler(log, nil))
			node, err := server.Start(context.Background(), cfg)
			if err != nil {
				t.Fatal(err)
			}
			c.nodes[n.Name] = node
		}
	}
	start()
	db := c.open()
	if err := db.Put(within(t, patience), "k", []byte("v")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes["n0"].AcceptLoss(within(t, patience), 0, nil); !errors.Is(err, paxos.ErrNotLost) {
		t.Fatalf("a group that serves is given up: %v", err)
	}
	if _, err := c.nodes["n0"].AcceptLoss(within(t, patience), 9, nil); !errors.Is(err, admin.ErrNotHere) {
		t.Fatal(err)
	}
	for _, n := range c.topology.Nodes {
		c.stop(n.Name)
	}
	start()
	c.eventually("all say that the group is lost", func() bool {
		for name := range c.nodes {
			if s := c.status(name, 0); !s.Lost || s.Normal() {
				return false
			}
		}
		return true
	})
	c.eventually("each node logs the command that decides", func() bool {
		return log.count("command=\"anode recover") == 3
	})
	if v, err := db.Get(within(t, 300*time.Millisecond), "k"); err == nil || errors.Is(err, client.ErrNotFound) {
		t.Fatalf("a closed group has answered: %q, %v", v, err)
	}
	c.eventually("the loss is accepted", func() bool {
		loss, err := c.nodes["n1"].AcceptLoss(within(t, patience), 0, nil)
		if errors.Is(err, paxos.ErrNotLost) { // on a busy machine a replica can be silent for a moment
			return false
		}
		if err != nil || loss.From != "" {
			t.Fatalf("%+v, %v", loss, err)
		}
		return true
	})
	c.leader(0)
	if v, err := db.Get(within(t, patience), "k"); !errors.Is(err, client.ErrNotFound) {
		t.Fatalf("a new group holds %q, %v", v, err)
	}
	// The client's session is lost, too. Its first request fails, and the client must not retry it.
	if err := db.Put(within(t, patience), "k", []byte("w")); err != nil && !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Fatal(err)
	}
	if err := db.Put(within(t, patience), "k", []byte("w")); err != nil {
		t.Fatal(err)
	}
	if s := c.status("n2", 0); s.Epoch.Generation() != 1 || s.Lost {
		t.Errorf("%+v", s.State)
	}
}

// Two of three nodes restart at once. The third reports that it still has a copy, and the shard
// continues from it, whichever node accepts the loss. Accepting the loss with any other copy is
// refused.
func TestAShardGoesOnFromASurvivor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(3, 1, 3), bothKeys)
	log := &logbook{}
	start := func(name string) {
		cfg := c.config(name)
		cfg.Timing = paxos.DefaultTiming()
		cfg.Log = slog.New(slog.NewTextHandler(log, nil))
		node, err := server.Start(context.Background(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[name] = node
	}
	for _, n := range c.topology.Nodes {
		start(n.Name)
	}
	db := c.open()
	const keys = 100
	for i := range keys {
		if err := db.Put(within(t, patience), fmt.Sprint(i), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"n0", "n1"} {
		c.stop(name)
	}
	start("n0")
	start("n1")
	decided := func(name, from string) (admin.Loss, error) {
		return c.nodes[name].AcceptLoss(within(t, patience), 0, &from)
	}
	// The last write was acknowledged, and is in the log of n2, which may not have heard that it
	// was chosen.
	c.eventually("all know what is left", func() bool {
		for name := range c.nodes {
			all, err := c.nodes[name].Losses(within(t, patience))
			if err != nil || len(all) != 1 || all[0].From != "n2" || all[0].Keys < keys-1 || all[0].Blocked != "" {
				return false
			}
		}
		return true
	})
	c.eventually("one node logs that it has a copy", func() bool {
		return log.count("still has a copy") == 1
	})
	if loss, err := decided("n0", ""); !errors.Is(err, paxos.ErrNotLost) {
		t.Fatalf("the copy was to be given up, and is not: %+v, %v", loss, err)
	}
	c.eventually("the loss is accepted", func() bool {
		loss, err := decided("n2", "n2")
		if errors.Is(err, paxos.ErrNotLost) { // on a busy machine a replica can be silent for a moment
			return false
		}
		if err != nil || loss.Keys < keys-1 {
			t.Fatalf("%+v, %v", loss, err)
		}
		return true
	})
	c.leader(0)
	for i := range keys {
		if v, err := db.Get(within(t, patience), fmt.Sprint(i)); err != nil || string(v) != "v" {
			t.Fatalf("key %d: %q, %v", i, v, err)
		}
	}
	if err := db.Put(within(t, patience), "new", []byte("w")); err != nil {
		t.Errorf("a client from before: %v", err)
	}
}
