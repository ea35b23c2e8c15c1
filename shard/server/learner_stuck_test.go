package server_test

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

// haltingDisk hangs when its learner is about to become a member, until goOn is closed.
type haltingDisk struct {
	replica.MemoryDisk
	hangs *atomic.Int32
	goOn  chan struct{}
}

func (d *haltingDisk) Save(p paxos.Promise) error {
	if p.Formation.Epoch.Configuration() > 0 {
		d.hangs.Add(1)
		<-d.goOn
	}
	return d.MemoryDisk.Save(p)
}

// Both learners hang, so the next members are not published, and the two remain learners.
func TestALearnerThatHangsIsReportedAsStuck(t *testing.T) {
	var hanging atomic.Int32
	goOn := make(chan struct{})
	release := sync.OnceFunc(func() { close(goOn) })
	defer release()
	e := startElastic(t, 1, 1, server.Memory)
	e.adapt = func(c *server.Config) {
		c.Disks = func(topology.ReplicaRef) replica.Disk { return &haltingDisk{hangs: &hanging, goOn: goOn} }
	}
	e.run("n1", "n2")
	e.plan("n0", "n1", "n2")
	e.eventually("both learners hang", func() bool { return hanging.Load() == 2 })
	stuck := func(wait time.Duration) []admin.Problem {
		return slices.DeleteFunc(e.nodes["n1"].Problems(within(t, wait)), func(p admin.Problem) bool { return p.Cause != admin.CauseStuck })
	}
	// The node may list its replica a moment after it has started it.
	var got []admin.Problem
	e.eventually("n1 is stuck", func() bool { got = stuck(time.Millisecond); return len(got) > 0 })
	if p := got[0]; len(got) != 1 || p.Severity != admin.Warning || p.Shard == nil || *p.Shard != 0 ||
		!strings.Contains(p.Text, "the change of members waits for it") {
		t.Errorf("while the learner hangs: %+v", got)
	}
	release()
	if got := stuck(patience); len(got) > 0 {
		t.Errorf("after it has gone on: %+v", got)
	}
}
