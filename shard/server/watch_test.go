package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// watched is a cluster whose nodes have logs that a test reads, and admin endpoints.
type watched struct {
	*cluster
	logs   map[string]*logbook
	admins map[string]*operator
}

func newWatched(t *testing.T) *watched {
	t.Parallel() // they wait for most of their time
	w := &watched{newCluster(t, layOut(3, 1, 3), bothKeys), map[string]*logbook{}, map[string]*operator{}}
	for _, n := range w.topology.Nodes {
		w.begin(n.Name)
	}
	w.leader(0)
	return w
}

// begin starts a node with a new log.
func (w *watched) begin(name string, change ...func(*server.Config)) {
	log := &logbook{}
	w.tb.Cleanup(func() {
		if w.tb.Failed() {
			w.tb.Logf("%s has logged:\n%s", name, log.text())
		}
	})
	w.logs[name] = log
	w.admins[name] = w.startWithAdmin(name, append(change, func(cfg *server.Config) {
		cfg.Log = slog.New(slog.NewTextHandler(log, nil))
	})...)
}

// says waits until a node has logged something.
func (w *watched) says(name, what string) {
	w.tb.Helper()
	w.eventually(name+" logs "+what, func() bool { return w.logs[name].count(what) > 0 })
}

// problem waits until a node reports a problem, and returns it.
func (w *watched) problem(name string, cause admin.Cause, member string) (found admin.Problem) {
	w.tb.Helper()
	w.eventually(name+" reports "+string(cause), func() bool {
		for _, p := range w.nodes[name].Problems(within(w.tb, patience)) {
			if p.Cause == cause && p.Member == member {
				found = p
				return true
			}
		}
		return false
	})
	return found
}

// becomes waits until a problem that a node reports has a severity. The severity depends on whether
// the node's shards serve, which takes a moment after a start.
func (w *watched) becomes(name string, cause admin.Cause, member string, severity admin.Severity) {
	w.tb.Helper()
	w.eventually(fmt.Sprintf("%s reports %s of %s as %v", name, cause, member, severity), func() bool {
		p := w.problem(name, cause, member)
		return p.Severity == severity && p.Count > 0
	})
}

// Two of three nodes are dead. The third is not ready, and its health, its status and its log say
// that there is no quorum, since when, and who does not answer.
func TestTheLastOfThreeNodesSaysThatThereIsNoQuorum(t *testing.T) {
	w := newWatched(t)
	last := w.admins["n2"]
	w.stop("n0")
	w.stop("n1")
	p := w.problem("n2", admin.CauseNoQuorum, "")
	if p.Severity != admin.Failure || p.Since.IsZero() || p.Shard == nil {
		t.Errorf("%+v", p)
	}
	w.says("n2", "no quorum: 1 of 3 members take part, and the shard does not serve; no answer from ")
	w.says("n2", `shard=0 cause=no_quorum since=`)
	var h admin.Health
	if code := last.read("/readyz", &h); code != http.StatusServiceUnavailable || h.OK || len(h.Problems) != 1 {
		t.Errorf("ready: %d %+v", code, h)
	}
	if code := last.read("/livez", new(admin.Health)); code != http.StatusOK {
		t.Errorf("a node must not be restarted because others are dead: live %d", code)
	}
	var s admin.NodeStatus
	if last.read("/status", &s); s.Normal || s.Replicas[0].Status != "no_quorum" || len(s.Problems) != 1 {
		t.Errorf("status: normal %v, %q, %+v", s.Normal, s.Replicas[0].Status, s.Problems)
	}
}

// A node with the wrong key file and the other nodes reject each other's frames. Both sides report
// that, and the others stay ready.
func TestAWrongKeyFileIsToldOnBothSides(t *testing.T) {
	w := newWatched(t)
	w.stop("n2")
	w.begin("n2", func(cfg *server.Config) { cfg.Keys.Replica = wire.NewKey([wire.KeySize]byte{7}) })
	for _, other := range []string{"n0", "n1"} {
		w.becomes(other, admin.CauseWrongKey, "n2", admin.Warning)
		w.says(other, "frames from n2 have a wrong MAC")
	}
	w.eventually("n2 reports the key of the leader", func() bool {
		leader := w.leader(0) // the only one that speaks to those whom it does not hear
		return w.logs["n2"].count("frames from "+leader+" have a wrong MAC") > 0 &&
			slices.ContainsFunc(w.nodes["n2"].Problems(within(t, patience)), func(p admin.Problem) bool {
				return p.Cause == admin.CauseWrongKey && p.Member == leader &&
					p.Severity == admin.Failure && p.Count > 0
			})
	})
}

// A new cluster waits for a node that has the wrong key file. Both sides report the key, and not
// that the other one does not answer.
func TestANewClusterNamesTheNodeWithTheWrongKey(t *testing.T) {
	t.Parallel()
	top := layOut(3, 1, 3)
	c := newCluster(t, top, bothKeys)
	logs := map[string]*logbook{}
	for _, n := range top.Nodes {
		cfg := c.config(n.Name)
		logs[n.Name] = &logbook{}
		cfg.Log = slog.New(slog.NewTextHandler(logs[n.Name], nil))
		if n.Name == "n2" {
			cfg.Keys.Replica = wire.NewKey([wire.KeySize]byte{7})
		}
		node, err := server.Start(context.Background(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[n.Name] = node
	}
	for _, pair := range [][2]string{{"n0", "n2"}, {"n1", "n2"}, {"n2", "n0"}, {"n2", "n1"}} {
		node, other := pair[0], pair[1]
		c.eventually(node+" reports the key of "+other, func() bool {
			return logs[node].count("cause=wrong_key member="+other) > 0
		})
		for _, p := range c.nodes[node].Problems(within(t, patience)) {
			if p.Cause == admin.CauseBootstrap && strings.Contains(p.Text, other) || p.Cause == admin.CauseWrongKey && p.Severity != admin.Failure {
				t.Errorf("%s: %+v", node, p)
			}
		}
	}
	c.stop("n2")
	c.start("n2")
	singleKeys(t, top, c.open())
	c.eventually("the problem has ended", func() bool { return logs["n0"].count("frames from n2 are no longer rejected") > 0 })
}

// The others ignore a node whose data directory is an old copy, and it cannot recover. It reports
// what to do, and so do the others.
func TestAnOldDataDirectoryIsTold(t *testing.T) {
	w := newWatched(t)
	data, old := filepath.Join(w.dir, "n2"), filepath.Join(w.dir, "old")
	w.stop("n2")
	if err := os.CopyFS(old, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		w.begin("n2")
		w.recovered("n2")
		w.stop("n2")
	}
	w.begin("n2", func(cfg *server.Config) { cfg.DataDir = old })
	w.problem("n2", admin.CauseOldData, "")
	w.says("n2", "the data directory is an old copy")
	for _, other := range []string{"n0", "n1"} {
		w.problem(other, admin.CauseOldData, "n2")
		w.says(other, "n2 runs on an old copy of its data directory")
	}
	w.stop("n2")
	if err := os.RemoveAll(old); err != nil {
		t.Fatal(err)
	}
	w.begin("n2", func(cfg *server.Config) { cfg.DataDir = old }) // as the message says
	w.recovered("n2")
}

// The log shows leaders, silent members, and recoveries with their duration.
func TestTheLogTellsWhatHasHappened(t *testing.T) {
	w := newWatched(t)
	db := w.open()
	if err := db.Put(within(t, patience), "k", make([]byte, 10_000)); err != nil {
		t.Fatal(err)
	}
	gone := w.leader(0)
	w.says(gone, `msg="new leader"`)
	w.stop(gone)
	for _, line := range []string{`msg="the node stops`, `msg="the node has stopped" took=`} {
		if w.logs[gone].count(line) != 1 {
			t.Errorf("the node that was stopped does not log %s once", line)
		}
	}
	next := w.leader(0)
	w.says(next, `msg="new leader" shard=0 leader=`+next)
	p := w.problem(next, admin.CauseSilent, gone)
	if p.Severity != admin.Warning {
		t.Errorf("%+v", p)
	}
	w.says(next, gone+" does not answer: start it, or look at the network between the nodes; degraded: one more failure stops the shard")
	w.begin(gone)
	w.says(gone, `msg="recovery starts: the replica copies its data from the other members" shard=0 replica=`)
	w.says(gone, `msg="recovery complete: the replica takes part again" shard=0 took=`)
	w.says(gone, "copied_bytes=1")
	w.says(next, gone+" answers again")
	w.eventually("all are back, and no problem is reported", func() bool {
		return len(w.nodes[next].Problems(within(t, patience))) == 0
	})
}
