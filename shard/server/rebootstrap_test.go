package server_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// recorder records the frames between a client and the servers.
type recorder struct {
	transport.Conn
	mu          sync.Mutex
	sent, heard []transport.Datagram
}

func clone(d transport.Datagram) transport.Datagram {
	return transport.Datagram{Addr: d.Addr, Data: slices.Clone(d.Data)}
}

func (r *recorder) Send(batch []transport.Datagram) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range batch {
		r.sent = append(r.sent, clone(d))
	}
	return r.Conn.Send(batch)
}

func (r *recorder) Recv(into []transport.Datagram, wait time.Duration) (int, error) {
	n, err := r.Conn.Recv(into, wait)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range into[:n] {
		r.heard = append(r.heard, clone(d))
	}
	return n, err
}

// A new cluster on empty disks has the same keys, the same number and the same addresses as an
// earlier one. It accepts nothing that was sent in the earlier one, and recorded answers of the
// earlier one do not mislead a client.
func TestAClusterBegunAnewBelievesNothingOfTheFormerOne(t *testing.T) {
	top := layOut(3, 1, 3)
	c := startCluster(t, top, bothKeys)
	tape := &recorder{Conn: newSocket(t, wire.Keys{}).conn}
	cfg := client.Config{Servers: c.servers(), Key: clientKey[:], Conn: tape}
	db, err := client.Open(within(t, patience), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Put(within(t, patience), "k", []byte("old")); err != nil {
		t.Fatal(err)
	}
	db.Close()
	former := c.nodes["n0"].Bootstrap()
	for _, n := range top.Nodes {
		c.stop(n.Name)
		if err := os.RemoveAll(filepath.Join(c.dir, n.Name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range top.Nodes {
		c.start(n.Name)
	}
	c.leader(0)
	if now := c.nodes["n0"].Bootstrap(); now == former || now != c.nodes["n1"].Bootstrap() || now != c.nodes["n2"].Bootstrap() {
		t.Fatalf("the cluster had the founding number %x, and has %x", former, now)
	}
	again := newSocket(t, c.frameKeys())
	before := map[string]uint64{}
	for _, n := range top.Nodes {
		before[n.Name] = c.status(n.Name, 0).Counters.BadFrames[transport.RejectMAC]
	}
	replayed := uint64(0)
	for _, d := range tape.sent {
		if slices.ContainsFunc(top.Nodes, func(n topology.Node) bool { return n.Port == d.Addr.Port() }) {
			continue // a question for the layout
		}
		replayed++
		if err := again.conn.Send([]transport.Datagram{d}); err != nil {
			t.Fatal(err)
		}
	}
	c.eventually("all that was recorded is rejected", func() bool {
		rejected := uint64(0)
		for name, n := range before {
			rejected += c.status(name, 0).Counters.BadFrames[transport.RejectMAC] - n
		}
		return rejected >= replayed
	})
	if replayed < 2 {
		t.Errorf("only %d datagrams were recorded", replayed)
	}
	if _, err := c.open().Get(within(t, patience), "k"); err == nil {
		t.Error("a value of the former cluster is there")
	}
	answersWithOldLayout(t, tape.heard)
}

// answersWithOldLayout lets a stranger answer a client with recorded frames.
func answersWithOldLayout(t *testing.T, recorded []transport.Datagram) {
	stranger := newSocket(t, wire.Keys{})
	addr := "127.0.0.1:" + strings.Split(stranger.conn.Local().String(), ":")[1]
	go func() {
		in := make([]transport.Datagram, 1)
		for {
			n, err := stranger.conn.Recv(in, time.Second)
			if err != nil {
				return
			}
			for _, asked := range in[:n] {
				for _, d := range recorded {
					_ = stranger.conn.Send([]transport.Datagram{{Addr: asked.Addr, Data: d.Data}})
				}
			}
		}
	}()
	db, err := client.Open(within(t, 300*time.Millisecond), client.Config{Servers: []string{addr}, Key: clientKey[:]})
	if err == nil {
		db.Close()
		t.Error("a client believes a recorded layout")
	}
}

// A node with the disk of an earlier cluster names the nodes from which it differs.
func TestADiskOfAFormerClusterIsNamed(t *testing.T) {
	top := layOut(3, 1, 3)
	c := startCluster(t, top, bothKeys)
	c.leader(0)
	for _, n := range top.Nodes {
		c.stop(n.Name)
	}
	if err := os.Rename(filepath.Join(c.dir, "n2"), filepath.Join(c.dir, "old")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"n0", "n1"} {
		if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range top.Nodes {
		c.start(n.Name)
	}
	c.leader(0)
	c.stop("n2")
	if err := os.RemoveAll(filepath.Join(c.dir, "n2")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(c.dir, "old"), filepath.Join(c.dir, "n2")); err != nil {
		t.Fatal(err)
	}
	c.start("n2")
	c.eventually("n2 says from whom it differs", func() bool {
		var of []string
		for _, p := range c.nodes["n2"].Problems(within(t, patience)) {
			if p.Cause == admin.CauseOtherBootstrap {
				of = append(of, p.Member)
			}
		}
		slices.Sort(of)
		return slices.Equal(of, []string{"n0", "n1"})
	})
}
