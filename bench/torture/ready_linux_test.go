package torture

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

var (
	readyFor      = flag.Duration("ready.for", 0, "for how long TestReadyIsTrue goes on after its first rounds")
	readyNodes    = flag.Int("ready.nodes", 3, "number of its nodes")
	readyReplicas = flag.Int("ready.replicas", 3, "number of replicas of each shard")
	readyKeys     = flag.Int("ready.keys", 20_000, "number of its values of 1 kB")
	readySeed     = flag.Uint64("ready.seed", 1, "chooses the nodes, and how they go down")
	readyProgram  = flag.String("ready.program", "", "another binary of anode")
)

// An operator believes what the cluster says. As soon as it claims to survive a failure, that
// failure happens, under writes. Each victim has to copy its shards, or what it has missed of large
// ones, and the next claim is awaited during that copy.
func TestReadyIsTrue(t *testing.T) {
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	l := diskLab(t, "r", netns.Config{Nodes: *readyNodes, Shards: (*readyNodes + 2) / 3, Durability: server.Async, Offload: offload.On,
		Zones: []string{"a", "b", "c"}, DataDir: t.TempDir(), Program: *readyProgram})
	o := &believer{t: t, l: l, missed: map[topology.ID]uint64{}, rand: rand.New(rand.NewPCG(*readySeed, 0))}
	if *readyNodes > 3 {
		o.must(l.Operate(t.Context(), "rebalance", "--replicas", fmt.Sprint(*readyReplicas)))
	}
	o.bench("--keys", fmt.Sprint(*readyKeys), "--for", "100ms")
	for end := time.Now().Add(*readyFor); !t.Failed(); {
		o.underWrites(o.failures)
		if o.isOK(); time.Now().After(end) {
			return
		}
		if *readyNodes > *readyReplicas && o.rand.IntN(2) == 0 {
			o.underWrites(o.stalledPlan)
		} else {
			o.powerCut()
		}
	}
}

// underWrites calls f beside a writer, none of whose puts may fail.
func (o *believer) underWrites(f func()) {
	writing, stop := context.WithCancel(o.t.Context())
	written := make(chan struct{})
	go func() {
		defer close(written)
		for writing.Err() == nil {
			o.bench("--keys", fmt.Sprint(*readyKeys), "--no-load", "--rate", "300", "--for", "2s")
		}
	}()
	defer func() { stop(); <-written }()
	f()
}

// failures causes each kind of failure once, and acts on each kind of claim.
func (o *believer) failures() {
	kinds, claims := []Kind{Stop, Kill, Wipe, Pause, CutOff}, []func() []int{o.byReadiness, o.bySurvives, o.byZone}
	next := o.rand.IntN(len(claims))
	victims := claims[next]()
	for _, k := range o.rand.Perm(len(kinds)) {
		for _, node := range victims {
			o.takeDown(node, kinds[k])
		}
		began := time.Now()
		o.writeToAllShards()
		wrote := time.Since(began)
		o.bench("--keys", fmt.Sprint(5000*o.l.Shards()), "--for", "100ms")
		o.noteMissed(victims)
		began = time.Now()
		for _, node := range victims {
			o.bringBack(node, kinds[k])
		}
		next++
		victims = claims[next%len(claims)]()
		o.t.Logf("%s of %v: a put to each shard took %v in all; %v may fail after %v", kinds[k], o.returned, wrote, victims, time.Since(began))
		if o.t.Failed() {
			return
		}
	}
}

func (o *believer) takeDown(node int, how Kind) {
	switch ctx := o.t.Context(); how {
	case Stop:
		o.must(o.l.Stop(ctx, node))
	case Pause:
		o.must(o.l.Pause(node))
	case CutOff:
		o.must(o.l.CutOff(ctx, nameOf(node)))
	default:
		if o.must(o.l.Kill(ctx, node)); how == Wipe {
			o.must(o.l.Wipe(node))
		}
	}
}

func (o *believer) bringBack(node int, after Kind) {
	switch after {
	case Pause:
		o.must(o.l.Resume(node))
	case CutOff:
		o.must(o.l.Heal(o.t.Context()))
	default:
		o.must(o.l.Start(node))
	}
}

// isOK waits until the status is ok. Then all shards must take writes, and replicas must be equal.
func (o *believer) isOK() {
	o.await("the status is ok", func() bool { return o.status().OK })
	o.writeToAllShards()
	o.must(rest(o.t.Context(), o.l, restTime))
	all, err := hashes(o.t.Context(), o.l)
	o.must(err)
	if failures, unowned := wrong(all, o.hadPowerCut), whyUnowned(all); len(failures) > 0 || unowned != "" {
		o.t.Error(failures, unowned)
	}
}

// stalledPlan drains a node while no copy gets through. The status must warn of that.
func (o *believer) stalledPlan() {
	ctx, replicas := o.t.Context(), o.status().Shards[0].Replicas
	drained := replicas[o.rand.IntN(len(replicas))].Node
	for node := range o.l.Nodes() {
		if !slices.ContainsFunc(replicas, func(r claimedReplica) bool { return r.Node == nameOf(node) }) {
			o.must(o.l.BlockUDP(ctx, nameOf(node), wire.KindSnapshot, wire.KindPiece))
		}
	}
	o.must(o.l.Operate(ctx, "node", "drain", drained, "--no-wait"))
	began := time.Now()
	o.await("the status warns of the plan", func() bool { return o.status().has(admin.CauseChangeWaits) })
	o.t.Logf("the drain of %s stands still, which is a warning after %v", drained, time.Since(began))
	for node := range o.l.Nodes() {
		o.must(o.l.Unblock(ctx, nameOf(node)))
	}
	o.must(o.l.Operate(ctx, "node", "drain", drained))
	o.must(o.l.Operate(ctx, "node", "undrain", drained))
	o.must(o.l.Operate(ctx, "rebalance"))
	o.returned = nil
}

// powerCut takes what is in memory from all nodes but one. Only this fault may be reported as a
// loss of data.
func (o *believer) powerCut() {
	ctx, victims := o.t.Context(), o.rand.Perm(len(o.l.Nodes()))[1:]
	before, err := o.l.Status(ctx, 0)
	o.must(err)
	for _, node := range victims {
		o.must(o.l.Kill(ctx, node))
		o.must(clearMemory(o.l, node, before.Bootstrap))
	}
	for _, node := range victims {
		o.must(o.l.Start(node))
	}
	began := time.Now()
	o.mayLose, o.hadPowerCut, o.returned = true, true, nil
	o.await("the status is ok", func() bool { return o.status().OK })
	o.mayLose = false
	o.t.Logf("power cut of %v: ok after %v", victims, time.Since(began))
}
