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

	"github.com/anodekv/anode/bench/lab/netns"
	"github.com/anodekv/anode/internal/base/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

var (
	readyRounds  = flag.Int("ready.rounds", 3, "how many nodes TestReadyIsTrue takes down, one after the other")
	readyNodes   = flag.Int("ready.nodes", 3, "number of its nodes")
	readyKeys    = flag.Int("ready.keys", 20_000, "number of its values of 1 kB")
	readySeed    = flag.Uint64("ready.seed", 1, "chooses the nodes, and how they go down")
	readyProgram = flag.String("ready.program", "", "another binary of anode")
)

// readyPatience is for a copy of gigabytes on a busy machine.
const readyPatience = 10 * time.Minute

// An operator restarts or replaces one node after the other under writes, and believes what the
// cluster says: the next node goes down as soon as all are ready, or the status is ok. Each node
// misses more than its leaders keep, so it has to copy its shards.
func TestReadyIsTrue(t *testing.T) {
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	l := diskLab(t, "r", netns.Config{Nodes: *readyNodes, Shards: *readyNodes - 2, Durability: server.Async, Offload: offload.On,
		DataDir: t.TempDir(), Program: *readyProgram})
	o := believer{t, l}
	o.bench(t.Context(), "--keys", fmt.Sprint(*readyKeys), "--for", "100ms")
	writing, stop := context.WithCancel(t.Context())
	written := make(chan struct{})
	go func() {
		defer close(written)
		for writing.Err() == nil {
			o.bench(t.Context(), "--keys", fmt.Sprint(*readyKeys), "--no-load", "--rate", "300", "--for", "2s")
		}
	}()
	defer func() { stop(); <-written }()

	r := rand.New(rand.NewPCG(*readySeed, 0))
	for round, node := 0, 0; round < *readyRounds && !t.Failed(); round++ {
		node = (node + 1 + r.IntN(*readyNodes-1)) % *readyNodes
		how := []Kind{Stop, Kill, Wipe}[(round+int(*readySeed))%3]
		o.takeDown(node, how)
		began := time.Now()
		for g := range l.Shards() {
			o.run(t.Context(), "put", keyOfShard(l, g), "value", "--timeout", "1m")
		}
		wrote := time.Since(began)
		o.bench(t.Context(), "--keys", fmt.Sprint(5000*l.Shards()), "--for", "100ms")
		missed := o.chosen(node)
		began = time.Now()
		o.must(l.Start(node))
		if round%2 == 0 {
			o.await("all nodes are ready", o.allReady)
		} else {
			o.await("the status is ok", func() bool { return l.Command(t.Context(), l.Program(), "status").Run() == nil })
		}
		o.holds(node, missed)
		t.Logf("%s of node %d: a put to each shard took %v in all, and the node was ready after %v", how, node, wrote, time.Since(began))
	}
	stop()
	<-written
	o.must(rest(t.Context(), l))
	all, err := hashes(t.Context(), l)
	if failures := wrong(all, false); err != nil || len(failures) > 0 {
		t.Error(err, failures)
	}
}

// believer acts on what a cluster says.
type believer struct {
	t *testing.T
	l *netns.Lab
}

func (o believer) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

func (o believer) run(ctx context.Context, args ...string) {
	if out, err := o.l.Command(ctx, o.l.Program(), args...).CombinedOutput(); err != nil {
		o.t.Errorf("%v: %v\n%s", args, err, out)
	}
}

func (o believer) bench(ctx context.Context, more ...string) {
	o.run(ctx, append([]string{"bench", "--workload", "put", "--value-bytes", "1000", "--warmup", "0s", "--timeout", "1m"}, more...)...)
}

func (o believer) takeDown(node int, how Kind) {
	if how == Stop {
		o.must(o.l.Stop(o.t.Context(), node))
		return
	}
	if o.must(o.l.Kill(o.t.Context(), node)); how == Wipe {
		o.must(o.l.Wipe(node))
	}
}

func (o believer) await(what string, ok func() bool) {
	for until := time.Now().Add(readyPatience); !ok(); wait.Sleep(o.t.Context(), 10*time.Millisecond) {
		if time.Now().After(until) {
			o.t.Fatalf("not within %v: %s", readyPatience, what)
		}
	}
}

// allReady also checks that no node reports a loss, because none of the faults can cause one.
func (o believer) allReady() bool {
	ready := true
	for node, s := range look(o.t.Context(), o.l) {
		if ready = ready && s != nil && s.Normal; s != nil && slices.ContainsFunc(s.Problems, func(p admin.Problem) bool {
			return p.Cause == admin.CauseDataLoss || p.Cause == admin.CauseDiffers || p.Cause == admin.CauseOldData
		}) {
			o.t.Fatalf("node %d reports %+v", node, s.Problems)
		}
	}
	return ready
}

// chosen returns the chosen op of each shard, while a node is down.
func (o believer) chosen(down int) map[topology.ID]uint64 {
	ops := map[topology.ID]uint64{}
	for node := range o.l.Nodes() {
		if node == down {
			continue
		}
		s, err := o.l.Status(o.t.Context(), node)
		o.must(err)
		for _, r := range s.Replicas {
			ops[r.Shard] = max(ops[r.Shard], r.Log.Chosen)
		}
	}
	return ops
}

// holds checks that a node has what it has missed, also if it were killed now.
func (o believer) holds(node int, missed map[topology.ID]uint64) {
	s, err := o.l.Status(o.t.Context(), node)
	o.must(err)
	for _, r := range s.Replicas {
		if r.Error == "" && (r.Log.Last < missed[r.Shard] || !r.Journal.Complete) {
			o.t.Errorf("node %d counts as ready, and has op %d of %d in shard %d; its journal is complete: %v", node, r.Log.Last, missed[r.Shard], r.Shard, r.Journal.Complete)
		}
	}
}

func keyOfShard(l *netns.Lab, g int) string {
	for i, m := 0, topology.NewMap(uint32(l.Shards())); ; i++ {
		if key := fmt.Sprint("probe", i); m.Of([]byte(key)) == topology.ID(g) {
			return key
		}
	}
}
