package server_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// loadLog is the log of a node. It calls a function whenever a replica has read its files, before
// that replica starts.
type loadLog struct {
	slog.Handler
	loaded func()
}

func (loadLog) Enabled(context.Context, slog.Level) bool { return true }

func (l loadLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (l loadLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "the saved data is complete" {
		l.loaded()
	}
	return nil
}

// savedNode is a stopped node with a key in each shard. It has more shards than processors.
type savedNode struct {
	*cluster
	processors int
	last       topology.ID
}

func newSavedNode(t *testing.T) *savedNode {
	processors := 1 + rand.IntN(8)
	shards := processors + 1 + rand.IntN(4)
	t.Logf("%d shards, %d processors", shards, processors)
	before := runtime.GOMAXPROCS(processors)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	s := &savedNode{newCluster(t, layOut(1, shards, 1), bothKeys), processors, topology.ID(shards - 1)}
	s.durability = server.Async
	s.startAll()
	db := s.open()
	for id := range s.last + 1 {
		if err := db.Put(within(t, patience), keyIn(s.topology, id, "k"), nil); err != nil {
			t.Fatal(err)
		}
	}
	db.Close()
	s.kill("n0")
	t.Cleanup(func() {
		for id := range s.last + 1 {
			_ = journal.Remove(s.dirOf(id)) // with its ring
		}
	})
	return s
}

func (s *savedNode) dirOf(id topology.ID) string {
	return server.JournalDir(s.config("n0").DataDir, id)
}

func (s *savedNode) addrOf(id topology.ID) string {
	n := s.topology.Nodes[0]
	return net.JoinHostPort(n.Host, strconv.Itoa(int(n.ReplicaPort(id))))
}

// tryStart starts the node, and stops it if that has succeeded.
func (s *savedNode) tryStart(ctx context.Context, loaded func()) error {
	cfg := s.config("n0")
	cfg.Log = slog.New(loadLog{loaded: loaded})
	n, err := server.Start(ctx, cfg)
	if err == nil {
		n.Stop()
	}
	return err
}

func refuses(addr string) bool {
	conn, err := net.Dial("tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

func TestANodeCanBeStoppedWhileItLoads(t *testing.T) {
	if wrong := stopDuringALoad(t); wrong != "" {
		t.Error(wrong)
	}
}

func stopDuringALoad(t *testing.T) string {
	s := newSavedNode(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var loaded atomic.Int32
	release, ended := make(chan struct{}), make(chan error)
	go func() {
		ended <- s.tryStart(ctx, func() {
			loaded.Add(1)
			<-release
		})
	}()
	s.eventually("a replica loads", func() bool { return loaded.Load() > 0 })
	var open []topology.ID
	for id := range s.last + 1 {
		if !refuses(s.addrOf(id)) {
			open = append(open, id)
		}
	}
	stop()
	s.eventually("the node closes its base port", func() bool { return refuses(s.servers()[0]) })
	close(release)
	if err := <-ended; !errors.Is(err, context.Canceled) || int(loaded.Load()) > s.processors || open != nil {
		return fmt.Sprintf("%d replicas have loaded, and the ports of %v were open: %v", loaded.Load(), open, err)
	}
	s.startAll()
	if keys, err := s.open().Count(within(t, patience), ""); err != nil || int(keys) != int(s.last)+1 {
		return fmt.Sprintf("%d keys are left: %v", keys, err)
	}
	return ""
}

func TestFaultsEndAStartBeforeAnyLoad(t *testing.T) {
	if wrong := faultsOfAStart(t); wrong != "" {
		t.Error(wrong)
	}
}

func faultsOfAStart(t *testing.T) string {
	s := newSavedNode(t)
	// The largest shard loads last.
	if err := os.WriteFile(s.dirOf(s.last)+"/checkpoint-0000000000000001", make([]byte, 8<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	var loaded atomic.Int32
	start := func() error { return s.tryStart(t.Context(), func() { loaded.Add(1) }) }
	other, err := net.Listen("tcp", s.addrOf(s.last))
	if err != nil {
		t.Fatal(err)
	}
	err = start()
	_ = other.Close()
	if !errors.Is(err, syscall.EADDRINUSE) || loaded.Load() > 0 {
		return fmt.Sprintf("a port is in use: after %d loads: %v", loaded.Load(), err)
	}
	if err := os.Link(s.dirOf(0)+"/log-0000000000000001", s.dirOf(s.last)+"/log-00000000000000ff"); err != nil {
		t.Fatal(err)
	}
	if err := start(); !errors.Is(err, journal.ErrForeign) || loaded.Load() > 0 {
		return fmt.Sprintf("a journal is foreign: after %d loads: %v", loaded.Load(), err)
	}
	return ""
}
