package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// slowLoad is the log of a node. While it is locked, the load of shard 0 does not end.
type slowLoad struct {
	slog.Handler
	sync.RWMutex
}

func (*slowLoad) Enabled(context.Context, slog.Level) bool { return true }

func (l *slowLoad) WithAttrs([]slog.Attr) slog.Handler { return l }

func (l *slowLoad) Handle(_ context.Context, r slog.Record) error {
	var first bool
	for a := range r.Attrs {
		first = first || a.String() == "shard=0"
	}
	if first && r.Message == "the saved data is complete" {
		l.RLock()
		defer l.RUnlock()
	}
	return nil
}

func (l *slowLoad) hold() (release func()) {
	l.Lock()
	return sync.OnceFunc(l.Unlock)
}

// loadScene is a cluster with a key, whose node n0 can load slowly.
type loadScene struct {
	*cluster
	load slowLoad
	db   *client.Client
}

func newLoadScene(t *testing.T, nodes, shards int) *loadScene {
	s := &loadScene{cluster: newCluster(t, layOut(nodes, shards, nodes), bothKeys)}
	s.durability = server.Async
	s.nodes["n0"] = s.startSlow()
	for _, other := range s.topology.Nodes[1:] {
		s.start(other.Name)
	}
	s.db = s.open()
	if err := s.db.Put(within(t, patience), "key", nil); err != nil {
		t.Fatal(err)
	}
	s.ready("n0")
	return s
}

func (s *loadScene) startSlow() *server.Node {
	cfg := s.config("n0")
	cfg.Log = slog.New(&s.load)
	n, err := server.Start(context.Background(), cfg)
	if err != nil {
		s.tb.Error(err)
	}
	return n
}

// reports waits until n0 is not ready for a reason.
func (s *loadScene) reports(ctx context.Context, text string) bool {
	for wait.Sleep(ctx, time.Millisecond) {
		if slices.ContainsFunc(s.nodes["n0"].Problems(ctx), func(p admin.Problem) bool {
			return p.Severity != admin.Warning && strings.Contains(p.Text, text)
		}) {
			return true
		}
	}
	return false
}

func TestANodeGoesOnWhileAReplicaLoads(t *testing.T) {
	if wrong := duringALoad(t, patience); wrong != "" {
		t.Error(wrong)
	}
}

func duringALoad(t *testing.T, limit time.Duration) string {
	s := newLoadScene(t, 1, 2)
	n := s.nodes["n0"]
	ctx := within(t, limit)
	release := s.load.hold()
	defer release()
	n.Reload(0)
	if !s.reports(ctx, "loads its data from the disk: 0 MB") {
		return "the node does not report the load"
	}
	if _, err := n.Losses(ctx); err == nil {
		return "the node knows that nothing is lost"
	}
	n.Reload(1)
	for n.Status(ctx)[1].Incarnation < 2 {
		if !wait.Sleep(ctx, time.Millisecond) {
			return "the other replica waits for the load"
		}
	}
	release()
	s.ready("n0")
	return ""
}

func TestANodeIsNotReadyWithoutOneOfItsReplicas(t *testing.T) {
	t.Parallel()
	if wrong := afterAFailedLoad(t); wrong != "" {
		t.Error(wrong)
	}
}

func afterAFailedLoad(t *testing.T) string {
	s := newLoadScene(t, 1, 1)
	n := s.nodes["n0"]
	// A journal removes its unfinished files when it is opened, and cannot remove this one.
	path := server.JournalDir(s.config("n0").DataDir, 0) + "/x.new"
	if err := os.MkdirAll(path+"/file", 0o700); err != nil {
		t.Fatal(err)
	}
	n.Reload(0)
	var problems []admin.Problem
	s.eventually("the start fails", func() bool {
		problems = n.Problems(t.Context())
		return strings.Contains(fmt.Sprint(problems), "cannot start its replica")
	})
	if admin.Ready(n.Problems(t.Context())) {
		return fmt.Sprint("the node is ready: ", problems)
	}
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
	s.ready("n0")
	return ""
}

func TestSlowCopiesWaitForANodeThatStarts(t *testing.T) {
	t.Parallel()
	if wrong := copiesDuringAStart(t); wrong != "" {
		t.Error(wrong)
	}
}

func copiesDuringAStart(t *testing.T) string {
	s := newLoadScene(t, 3, 1)
	s.eventually("n0 has the key", func() bool { return s.status("n0", 0).Transactions.Store.Keys > 0 })
	for name := range s.nodes {
		s.stop(name)
	}
	release := s.load.hold()
	started := make(chan *server.Node)
	go func() { started <- s.startSlow() }()
	defer func() {
		release()
		s.nodes["n0"] = <-started
	}()
	s.eventually("n0 reports its load", func() bool { return len(extra.Of(s.db).Loading(t.Context())) == 1 })
	var progress []string
	copies, err := extra.Of(s.db).CopiesReporting(within(t, patience), func(replicas []string) {
		progress = append(progress, replicas...)
		release()
	})
	if err != nil || len(copies) != 1 || copies[0].Node != "n0" || !strings.Contains(fmt.Sprint(progress), "shard 0 on n0: recovering: the replica loads") {
		return fmt.Sprintf("the copies are %v, after %q: %v", copies, progress, err)
	}
	return ""
}
