package server_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// amend changes the metadata as a command does.
func (e *elastic) amend(change func(*metadata.Metadata)) {
	e.tb.Helper()
	d := e.entries()
	change(&d)
	if _, err := (remote.Cluster{Servers: e.running(), Keys: e.keys}).Publish(within(e.tb, patience), &d); err != nil {
		e.tb.Fatal(err)
	}
}

// planShards publishes a plan for a number of shards.
func (e *elastic) planShards(n int) {
	e.amend(func(d *metadata.Metadata) {
		plan, err := d.NextPlan(metadata.Wish{Shards: n, Even: true})
		if err != nil {
			e.tb.Fatal(err)
		}
		plan.Counter++
		d.AddPlan(plan)
	})
}

// reshard returns when the cluster has a number of shards.
func (e *elastic) reshard(n int) {
	e.tb.Helper()
	e.planShards(n)
	e.eventually("all slots have moved", func() bool {
		d := e.entries()
		return !d.Resharding() && !d.Changing()
	})
}

// takesPart waits until a node takes part in a number of shards, and has no other replicas.
func (e *elastic) takesPart(name string, shards int) {
	e.tb.Helper()
	e.eventually(name+" takes part in its shards", func() bool {
		all := e.nodes[name].Status(within(e.tb, patience))
		return len(all) == shards && !slices.ContainsFunc(all, func(s server.ReplicaState) bool { return !s.Normal() })
	})
}

func TestAddedShardsOutliveRestartsAndDisks(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 1, server.Async)
	check := e.write()
	e.reshard(3)
	e.wipe("n1")
	e.run("n1") // its configuration still has one shard
	e.takesPart("n1", 3)
	for _, name := range []string{"n0", "n1", "n2"} {
		e.kill(name)
	}
	e.run("n0", "n1", "n2")
	e.reshard(2)
	check()
	e.eventually("the status has the slots", func() bool {
		var owned []int
		s := e.nodes["n1"].Describe(within(t, patience))
		for _, r := range s.Replicas {
			owned = append(owned, r.Slots.Owned)
		}
		return slices.Equal(owned, []int{8192, 8192, 0})
	})
	if strings.Contains(e.log.text(), "configuration:") {
		t.Error("a node warns of the configuration with which it was founded")
	}
}

func TestAddedShardsGetRingsThatFitTogether(t *testing.T) {
	t.Parallel()
	const limit, shards = 256 << 20, 8
	e := newElastic(t, 1, 1, server.Async)
	e.adapt = func(cfg *server.Config) { cfg.MemoryLimit = limit }
	e.run("n0")
	e.planShards(shards)
	e.takesPart("n0", shards)
	for id := 1; id < shards; id++ {
		ring, err := os.Stat(filepath.Join(server.RingDir, fmt.Sprintf("anode-%x-n0-%d", e.nodes["n0"].Bootstrap(), id)))
		if e.must(err); ring.Size() > limit/4/shards {
			t.Errorf("the ring of shard %d has %d bytes", id, ring.Size())
		}
	}
}

func TestRemovedShardLeavesNothing(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 2, server.Async)
	e.reshard(1)
	e.kill("n1")
	e.kill("n2")
	remove := func(d *metadata.Metadata) { // as the shard does after the session timeout
		d.AddSlots(slots.Entry{Shard: 1, Version: 1 << 20, Removed: true})
	}
	e.amend(remove)
	// n1 hears of it when its replica runs. n2 has ended between the entry and the deletion.
	path := filepath.Join(e.dir, "n2", metadata.FileName)
	content, _ := os.ReadFile(path)
	file, err := metadata.Decode(content)
	if remove(&file.Metadata); err != nil || os.WriteFile(path, file.Encode(), 0o600) != nil {
		t.Fatal(err)
	}
	e.run("n1", "n2")
	for name, n := range e.nodes {
		e.eventually(name+" has only the promise, journal and ring of shard 0", func() bool {
			return len(e.stored(name)) == 3 && len(n.Problems(within(t, patience))) == 0
		})
	}
	if got := e.nodes["n0"].Describe(within(t, patience)).RemovedShards; len(got) != 1 || got[0] != 1 {
		t.Errorf("the status has the removed shards %v", got)
	}
	if _, err := e.nodes["n0"].AcceptLoss(within(t, patience), 1, nil); err == nil || !strings.Contains(err.Error(), "it was removed") {
		t.Errorf("a loss of the removed shard: %v", err)
	}
	check := e.write()
	e.reshard(2)
	if check(); !slices.Equal(e.nodes["n0"].Shards(), []topology.ID{0, 2}) {
		t.Errorf("the shards are %v", e.nodes["n0"].Shards())
	}
}

func TestNodesStayReadyWhileANewShardCannotForm(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 1, server.Memory)
	n2 := e.topology.Nodes[2]
	other, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", net.JoinHostPort(n2.Host, strconv.Itoa(int(n2.ReplicaPort(1)))))
	if err != nil {
		t.Fatal(err)
	}
	e.planShards(2)
	for name, cause := range map[string]admin.Cause{"n0": admin.CauseForming, "n2": admin.CauseStuck} {
		e.eventually(name+" is ready, and says why shard 1 does not serve", func() bool {
			all := e.nodes[name].Problems(within(t, patience))
			return admin.Ready(all) && slices.ContainsFunc(all, func(p admin.Problem) bool { return p.Cause == cause })
		})
	}
	e.write()()
	_ = other.Close()
	e.reshard(2)
}

// All members say that a shard waits for the others, so that `anode recover` can ask any of them.
func TestLostShardsReclaimTheirSlots(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 1, server.Memory)
	e.reshard(2)
	for _, name := range []string{"n0", "n1", "n2"} {
		e.kill(name)
	}
	e.run("n0", "n1", "n2")
	for id, status := range []string{"reclaiming", "normal"} {
		e.eventually("the loss is accepted", func() bool {
			_, err := e.nodes["n0"].AcceptLoss(within(t, patience), topology.ID(id), nil)
			return err == nil
		})
		for name, n := range e.nodes {
			e.eventually("shard 0 is "+status+" at "+name, func() bool { return n.Describe(within(t, patience)).Replicas[0].Status == status })
		}
	}
	e.write()()
}
