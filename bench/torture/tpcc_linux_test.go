package torture

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

var (
	tpccFor    = flag.Duration("tpcc.for", 8*time.Second, "duration of TestTPCC")
	tpccFaults = flag.Bool("tpcc.faults", true, "kill nodes and cut their power; without that, no transaction may fail")
	tpccFlags  = flag.String("tpcc.flags", "--warehouses 2 --keys 1000", "further flags of anode bench")
)

// TPC-C runs on five nodes with offloads, beside a reader of the whole stock. Its books are right.
func TestTPCC(t *testing.T) {
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	cfg := netns.Config{Nodes: 5, Shards: 4, Durability: server.Async, Offload: offload.On}
	var err error
	if !*tpccFaults {
		cfg.DataDir = t.TempDir() // a real disk, of any size
	} else if cfg.DataDir, err = makeDisks(fmt.Sprint("c", os.Getpid()), cfg.Nodes, 4*diskBytes); err != nil {
		t.Fatal(err)
	}
	l := diskLab(t, "c", cfg)
	// The command also fails if all transactions of a kind have failed. An outage can cause that.
	bench := func(struck bool, more ...string) string {
		args := append(strings.Fields("bench --workload tpcc --clients 16 --connections 4 --warmup 0s "+*tpccFlags), more...)
		out, err := l.Command(t.Context(), l.Program(), args...).CombinedOutput()
		if err != nil && !struck || !strings.Contains(string(out), "the books are right") {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	if bench(false, "--for", "1s", "--timeout", "1m"); t.Failed() { // loads
		return
	}
	args := []string{"--no-load", "--stock-reader", "--for", tpccFor.String()}
	var faults errgroup.Group
	if *tpccFaults {
		args = append(args, "--timeout", "1m") // the check of the books may have to wait for a restart
		faults.Go(func() error { return strikeUntil(t, l, time.Now().Add(*tpccFor*4/5)) })
	}
	out := bench(*tpccFaults, args...)
	t.Log("\n" + out)
	if err := errors.Join(faults.Wait(), rest(t.Context(), l, restTime)); err != nil {
		t.Fatal(err)
	}
	if !*tpccFaults && strings.Contains(out, "warning") {
		t.Error("transactions have failed or are missing")
	}
	all, err := hashes(t.Context(), l)
	if failures := wrong(all, *tpccFaults); err != nil || len(failures) > 0 {
		t.Error(err, failures)
	}
	offloaded, entries := entriesOf(all)
	t.Logf("cold starts by shard: %v; kernels have stored %d of %d entries", generations(all), offloaded, entries)
	bench(false, "--no-load", "--stock-reader", "--for", "1s", "--timeout", "1m")
}

// strikeUntil cuts the power of some nodes and kills some, in turn. The first cut hits all.
func strikeUntil(t *testing.T, l *netns.Lab, end time.Time) error {
	ctx := t.Context()
	for n, count := 0, len(l.Nodes()); ; n, count = n+1, 1+rand.IntN(len(l.Nodes())) {
		wait.Sleep(ctx, time.Second+rand.N(min(10*time.Second, *tpccFor/10)))
		if n > 0 && time.Now().After(end) {
			return nil
		}
		victims, power := rand.Perm(len(l.Nodes()))[:count], n%2 == 0
		t.Logf("nodes %v: power cut %v", victims, power)
		if err := strike(ctx, l, victims, power); err != nil {
			return fmt.Errorf("nodes %v: %w", victims, err)
		}
	}
}

func strike(ctx context.Context, l *netns.Lab, victims []int, power bool) error {
	status, err := l.Status(ctx, 0)
	if err != nil {
		return err
	}
	var killed errgroup.Group
	for _, i := range victims {
		killed.Go(func() error {
			if power {
				return errors.Join(cutPower(l.DataDir(i)), l.Kill(ctx, i))
			}
			return l.Kill(ctx, i)
		})
	}
	err = killed.Wait()
	for _, i := range victims {
		if power {
			err = errors.Join(err, clearMemory(l, i, status.Bootstrap), restorePower(l.DataDir(i)))
		}
		err = errors.Join(err, l.Start(i))
	}
	return errors.Join(err, l.Await(ctx))
}
