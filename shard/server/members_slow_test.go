package server_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// leaders returns the nodes that serve a shard.
func (e *elastic) leaders() (names []string) {
	for name, n := range e.nodes {
		if slices.ContainsFunc(n.Status(within(e.tb, patience)), func(s server.ReplicaState) bool { return s.Role.Serving }) {
			names = append(names, name)
		}
	}
	return names
}

// Two of the members that stay get other numbers. Their journals count all the same.
func TestSlowThreeMembersBecomeFiveAndThreeOthers(t *testing.T) {
	for _, durability := range []server.Durability{server.Memory, server.Async, server.Sync} {
		t.Run(durability.String(), func(t *testing.T) {
			t.Parallel()
			e := startElastic(t, 3, 1, durability)
			check := e.write()
			e.run("n3", "n4")
			e.change("n0", "n1", "n2", "n3", "n4")
			stay := []string{"n2", "n3", "n4"}
			e.change(stay...)
			check()
			if durability == server.Memory {
				return
			}
			count := e.count()
			for _, name := range stay {
				e.kill(name)
			}
			e.run(stay...)
			e.settled(stay...)
			if after := e.count(); after != count || e.entries().Shards[0].Epoch.Generation() != 0 {
				t.Errorf("%d of %d keys are left after a restart, in epoch %d", after, count, e.entries().Shards[0].Epoch)
			}
		})
	}
}

// count returns the number of all keys.
func (e *elastic) count() int64 {
	e.tb.Helper()
	n, err := e.open().Count(within(e.tb, patience), "")
	if err != nil {
		e.tb.Fatal(err)
	}
	return n
}

// The shards begin with different leaders. They have no load, so any node has room for them.
func TestSlowLeadersGatherAfterAChange(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 3, server.Memory)
	e.run("n3")
	e.change("n1", "n2", "n3")
	e.eventually("the first member leads all shards", func() bool { return slices.Equal(e.leaders(), []string{"n1"}) })
}

// The node comes back in the middle of a deletion: one of its journals is on its way out.
func TestSlowADeadNodeIsDrainedAndCleansUpWhenItIsBack(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 2, server.Async)
	check := e.write()
	e.run("n3")
	e.kill("n0")
	blocked := func() bool {
		return slices.ContainsFunc(e.nodes["n1"].Problems(within(t, patience)), func(p admin.Problem) bool { return p.Cause == admin.CauseTCPBlocked })
	}
	if e.nodes["n1"].BlockPort("n0", 0); !blocked() {
		t.Error("a blocked port of a member is no problem")
	}
	e.change("n1", "n2", "n3")
	e.eventually("the port of a former member is no problem", func() bool { return !blocked() })
	dir := server.JournalDir(filepath.Join(e.dir, "n0"), 1)
	if err := os.Rename(dir, dir+".left"); err != nil {
		t.Fatal(err)
	}
	e.run("n0")
	e.settled("n1", "n2", "n3")
	e.change("n0", "n2", "n3")
	check()
}

// A change waits for a node that is down. Meanwhile all nodes are killed, and the change is called
// off and begun again.
func TestSlowAChangeOutlastsRestartsAndIsCancelled(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 2, server.Async)
	check := e.write()
	e.run("n3", "n4")
	e.eventually("n4 has joined", func() bool { return e.joined("n4") })
	e.stop("n4")
	five := []string{"n0", "n1", "n2", "n3", "n4"}
	e.plan(five...)
	e.awaitLearners("n3")
	e.eventually("a leader says what the change waits for", func() bool {
		for _, name := range five[:3] {
			for _, r := range e.nodes[name].Describe(within(t, patience)).Replicas {
				if c := r.Change; c.Waits == "answer" && slices.Equal(c.Nodes, []string{"n4"}) {
					return true
				}
			}
		}
		return false
	})
	for _, name := range five[:4] {
		e.kill(name)
	}
	e.run(five[:4]...)
	e.awaitLearners("n3")
	e.plan()
	e.settled(five[:3]...)
	e.run("n4")
	e.change(five...)
	check()
}

// joined reports whether the metadata has a node.
func (e *elastic) joined(name string) bool {
	return slices.ContainsFunc(e.entries().Nodes, func(n metadata.Node) bool { return n.Name == name })
}

func TestSlowAReplicaThatCannotStartIsReportedAndTriedAgain(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 1, server.Memory)
	e.run("n3")
	taken, err := net.ListenPacket("udp", net.JoinHostPort(e.topology.Nodes[0].Host, strconv.Itoa(12301)))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	e.plan("n0", "n1", "n3")
	reported := func() bool {
		return slices.ContainsFunc(e.nodes["n3"].Problems(within(t, patience)), func(p admin.Problem) bool {
			return strings.Contains(p.Text, "cannot start its replica") && strings.Contains(p.Text, "12301")
		})
	}
	e.eventually("the node reports the port", reported)
	taken.Close()
	e.settled("n0", "n1", "n3")
	if reported() {
		t.Error("the problem stays")
	}
}

// lateDisk fails to save the promise of a later configuration while late is set. So its replica is
// named in a change, and misses it.
type lateDisk struct {
	replica.MemoryDisk
	late, refused atomic.Bool
}

func (d *lateDisk) Save(p paxos.Promise) error {
	if d.late.Load() && p.Formation.Epoch.Configuration() > 0 {
		d.refused.Store(true)
		return errors.New("the disk is late")
	}
	return d.MemoryDisk.Save(p)
}

// missChange lets n0, n1 and n2 begin to replace n2 by n3. The late nodes miss the change, and are
// killed. It returns how many keys the shard has.
func missChange(t *testing.T, late ...string) (e *elastic, disks map[string]*lateDisk, keys int64) {
	disks = map[string]*lateDisk{}
	for _, name := range late {
		disks[name] = &lateDisk{}
		disks[name].late.Store(true)
	}
	e = newElastic(t, 3, 1, server.Async)
	e.adapt = func(c *server.Config) {
		if d := disks[c.Name]; d != nil {
			c.Disks = func(topology.ReplicaRef) replica.Disk { return d }
		}
	}
	e.run("n0", "n1", "n2")
	e.write()()
	keys = e.count()
	e.run("n3")
	e.plan("n0", "n1", "n3")
	for _, name := range late {
		e.eventually(name+" is named", disks[name].refused.Load)
	}
	for _, name := range late {
		e.kill(name)
		disks[name].late.Store(false)
	}
	return e, disks, keys
}

// recoverAt does what `anode recover --accept-data-loss` does, until the shard serves. It returns
// the decisions.
func (e *elastic) recoverAt(name string) (accepted []admin.Loss) {
	e.tb.Helper()
	e.eventually("the shard serves again", func() bool {
		losses, _ := e.nodes[name].Losses(within(e.tb, patience))
		for _, l := range losses {
			if done, err := e.nodes[name].AcceptLoss(within(e.tb, patience), l.Shard, &l.From); err == nil {
				accepted = append(accepted, done)
			}
		}
		return len(accepted) > 0 && len(e.leaders()) > 0
	})
	return accepted
}

// Only the member that has missed the change still has the data.
func TestSlowAMemberThatMissedAChangeHasTheLastCopy(t *testing.T) {
	t.Parallel()
	e, _, keys := missChange(t, "n1")
	e.settled("n0", "n1", "n3")
	e.wipe("n0")
	e.wipe("n3")
	e.run("n1", "n0", "n3")
	accepted := e.recoverAt("n1")
	e.settled("n0", "n1", "n3")
	if got := e.count(); got != keys || accepted[len(accepted)-1].From != "n1" {
		t.Errorf("%d of %d keys are left after %+v", got, keys, accepted)
	}
}

// One member has entered alone, and the other named disks are lost. Nothing is published or deleted
// until an operator decides.
func TestSlowRecoverPublishesMembersWhoseDisksAreLost(t *testing.T) {
	t.Parallel()
	e, disks, keys := missChange(t, "n1", "n3")
	var losses []admin.Loss
	e.eventually("the change is reported", func() bool {
		losses, _ = e.nodes["n0"].Losses(within(t, patience))
		return len(losses) > 0
	})
	if losses[0].Unentered != "n1, n3" || e.entries().Shards[0].Epoch != 0 || len(e.stored("n2")) == 0 {
		t.Fatalf("before the decision: %+v, %+v, and n2 has %v", losses, e.entries().Shards[0], e.stored("n2"))
	}
	if _, err := e.nodes["n0"].AcceptLoss(within(t, patience), 0, &losses[0].From); err != nil {
		t.Fatal(err)
	}
	e.eventually("the members are published", func() bool { return e.entries().Shards[0].Epoch == 1 })
	for name := range disks {
		if err := os.RemoveAll(filepath.Join(e.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	clear(disks)
	e.run("n1", "n3")
	if len(e.stored("n2")) == 0 {
		t.Error("n2 has deleted its copy of a shard that does not serve")
	}
	e.recoverAt("n0")
	e.settled("n0", "n1", "n3")
	if got := e.count(); got != keys {
		t.Errorf("%d of %d keys are left", got, keys)
	}
}
