package torture

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// readyPatience is for a copy of gigabytes on a busy machine.
const readyPatience = 10 * time.Minute

// noticeTime is the least for which a fault lasts. Readiness speaks of what was committed a second
// ago, and a node's report may be four seconds old.
const noticeTime = 4 * time.Second

// believer reads what a cluster says, and checks it.
type believer struct {
	t    *testing.T
	l    *netns.Lab
	rand *rand.Rand
	// returned are the last victims, and missed has an op of each shard that was chosen without
	// them.
	returned []int
	missed   map[topology.ID]uint64
	// mayLose is set while a loss of data may be reported.
	mayLose, hadPowerCut bool
}

// claims is the output of `anode status -o json`.
type claims struct {
	OK     bool
	Shards []struct {
		Shard    topology.ID
		State    string
		Survives int
		Replicas []claimedReplica
	}
	Problems []admin.Problem
	Zones    []struct {
		Nodes []string
		Stops []topology.ID
	}
}

type claimedReplica struct{ Node, Status string }

func (c claims) has(causes ...admin.Cause) bool {
	return slices.ContainsFunc(c.Problems, func(p admin.Problem) bool { return slices.Contains(causes, p.Cause) })
}

// survives returns how many failures all shards survive, or -1 if one does not serve.
func (c claims) survives() int {
	least := -1
	for i, s := range c.Shards {
		if s.State != "ok" && s.State != "degraded" {
			return -1
		}
		if i == 0 || s.Survives < least {
			least = s.Survives
		}
	}
	return least
}

// status claims nothing if the command finds no node.
func (o *believer) status() (c claims) {
	if out, _ := o.l.Command(o.t.Context(), o.l.Program(), "status", "-o", "json").Output(); len(out) > 0 {
		o.must(json.Unmarshal(out, &c))
	}
	o.noFalseAlarm(c)
	return c
}

func (o *believer) noFalseAlarm(c claims) {
	if c.has(admin.CauseDiffers, admin.CauseOldData) || c.has(admin.CauseDataLoss) && !o.mayLose {
		o.t.Fatalf("a false alarm: %+v", c.Problems)
	}
}

// others returns the nodes in random order, and the last victims at the end.
func (o *believer) others() []int {
	all := slices.DeleteFunc(o.rand.Perm(len(o.l.Nodes())), func(node int) bool { return slices.Contains(o.returned, node) })
	return append(all, o.returned...)
}

// byReadiness waits until all nodes are ready, and returns one that may fail.
func (o *believer) byReadiness() []int {
	// What is chosen while a node loads its data counts as missed, too.
	seen := map[time.Time][]admin.ReplicaStatus{}
	o.await("all nodes are ready", func() bool {
		for at, replicas := range seen {
			if time.Since(at) > noticeTime {
				o.noteChosen(replicas)
				delete(seen, at)
			}
		}
		ready := true
		for _, s := range look(o.t.Context(), o.l) {
			if ready = ready && s != nil && s.Normal; s != nil {
				o.noFalseAlarm(claims{Problems: s.Problems})
				seen[time.Now()] = s.Replicas
			}
		}
		return ready
	})
	o.caughtUp(func(int, topology.ID) bool { return true })
	return o.others()[:1]
}

// bySurvives waits until the status says that failures are survived, and returns so many nodes.
func (o *believer) bySurvives() []int {
	var c claims
	o.await("every shard survives a failure", func() bool { c = o.status(); return c.survives() > 0 })
	o.caughtUp(c.countsOn)
	return o.others()[:c.survives()]
}

// byZone waits until the status says that the loss of another zone is survived, and returns its
// nodes.
func (o *believer) byZone() (victims []int) {
	var c claims
	name := nameOf(o.others()[0])
	o.await("the loss of the zone of "+name+" stops no shard", func() bool {
		c = o.status()
		for _, z := range c.Zones {
			if c.survives() >= 0 && len(z.Stops) == 0 && slices.Contains(z.Nodes, name) {
				victims = slices.DeleteFunc(o.others(), func(node int) bool { return !slices.Contains(z.Nodes, nameOf(node)) })
			}
		}
		return victims != nil
	})
	o.caughtUp(c.countsOn)
	return victims
}

func (c claims) countsOn(node int, g topology.ID) bool {
	return slices.Contains(c.Shards[g].Replicas, claimedReplica{nameOf(node), "ok"})
}

// noteMissed records the chosen op of each shard while some nodes are down.
func (o *believer) noteMissed(down []int) {
	o.returned, o.missed = down, map[topology.ID]uint64{}
	for _, node := range o.others()[:len(o.l.Nodes())-len(down)] {
		o.noteChosen(o.replicas(node))
	}
	wait.Sleep(o.t.Context(), noticeTime)
}

func (o *believer) noteChosen(replicas []admin.ReplicaStatus) {
	for _, r := range replicas {
		o.missed[r.Shard] = max(o.missed[r.Shard], r.Log.Chosen)
	}
}

// replicas asks a node until all of its replicas answer.
func (o *believer) replicas(node int) (all []admin.ReplicaStatus) {
	o.await(nameOf(node)+" answers", func() bool {
		s, err := o.l.Status(o.t.Context(), node)
		all = s.Replicas
		return err == nil && !slices.ContainsFunc(all, func(r admin.ReplicaStatus) bool { return r.Error != "" })
	})
	return all
}

// caughtUp checks that the replicas on which a claim counts have what they have missed, also if
// they were killed now.
func (o *believer) caughtUp(counts func(node int, g topology.ID) bool) {
	for _, node := range o.returned {
		for _, r := range o.replicas(node) {
			if counts(node, r.Shard) && (r.Log.Last < o.missed[r.Shard] || !r.Journal.Complete) {
				o.t.Errorf("node %d counts as ready, and has op %d of %d in shard %d; its journal is complete: %v", node, r.Log.Last, o.missed[r.Shard], r.Shard, r.Journal.Complete)
			}
		}
	}
}

func (o *believer) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o *believer) await(what string, ok func() bool) {
	began := time.Now()
	for ; !ok(); wait.Sleep(o.t.Context(), 10*time.Millisecond+time.Since(began)/50) {
		if time.Since(began) > readyPatience {
			o.t.Fatalf("not within %v: %s; %+v", readyPatience, what, o.status())
		}
	}
}

func (o *believer) run(args ...string) string {
	out, err := o.l.Command(o.t.Context(), o.l.Program(), args...).CombinedOutput()
	if err != nil {
		o.t.Errorf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (o *believer) bench(more ...string) {
	out := o.run(append([]string{"bench", "--workload", "put", "--value-bytes", "1000", "--warmup", "0s", "--timeout", "1m", "-o", "json"}, more...)...)
	if !strings.Contains(out, `"errors":0,`) {
		o.t.Errorf("puts have failed: %s", out)
	}
}

func (o *believer) writeToAllShards() {
	for g := range o.l.Shards() {
		o.run("put", keyOfShard(o.l, g), "value", "--timeout", "1m")
	}
}

func keyOfShard(l *netns.Lab, g int) string {
	for i, m := 0, topology.NewMap(uint32(l.Shards())); ; i++ {
		if key := fmt.Sprint("probe", i); m.Of([]byte(key)) == topology.ID(g) {
			return key
		}
	}
}
