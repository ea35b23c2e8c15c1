package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/testutil/stall"
	"github.com/anodekv/anode/shard/offload"
)

// A check hurts a cluster of processes in namespaces of their own, whose clients are in this
// process's, and tells what was wrong. It is called by a test, and in a build with the tag mutants
// for each mistake that it must notice.
type check func(context.Context, *netns.Lab) error

// buildDir holds the nodes' program, once there is one.
var buildDir string

var program = sync.OnceValues(func() (path string, err error) {
	if buildDir, err = os.MkdirTemp("", "anode-offload-"); err != nil {
		return "", err
	}
	return netns.Build(context.Background(), buildDir)
})

func forgetBinary() { _ = os.RemoveAll(buildDir) }

var labs atomic.Int64

// allInAll is what a check may take, with the cluster's start and a minute of loss.
const allInAll = 3 * time.Minute

// in makes a cluster with offloads, and has it checked.
func in(t *testing.T, cfg netns.Config, c check) error {
	t.Helper()
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("it wants the machine for itself: make bpf-test does it")
	}
	var err error
	if cfg.Program, err = program(); err != nil {
		t.Fatal(err)
	}
	cfg.Name = fmt.Sprintf("k%dx%d", os.Getpid(), labs.Add(1))
	cfg.Replicas, cfg.Shards, cfg.Offload, cfg.Owned, cfg.Here = 3, max(1, cfg.Shards), offload.On, true, true
	ctx, cancel := context.WithTimeout(t.Context(), allInAll)
	defer cancel()
	l, err := netns.Up(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := netns.Down(context.Background(), cfg.Name); err != nil {
			t.Error(err)
		}
	}()
	err = c(ctx, l)
	if wrong := checksumErrors(l); wrong != nil { // it takes the place of a lapse, which would be repeated
		t.Logf("the result of the check: %v", err)
		err = wrong
	}
	if err != nil {
		for i := range l.Nodes() {
			b, _ := os.ReadFile(l.LogFile(i))
			t.Logf("node %d: %+v\n%s", i, l.Replica(t.Context(), i, 0), b)
		}
	}
	return err
}

// holds fails the test with what the check tells.
func holds(t *testing.T, cfg netns.Config, c check) {
	t.Helper()
	err := despiteStalls(t, func() (longest time.Duration, err error) {
		err = in(t, cfg, func(ctx context.Context, l *netns.Lab) (failed error) {
			longest = stall.Longest(func() { failed = c(ctx, l) })
			return failed
		})
		return longest, err
	})
	if err != nil {
		t.Error(err)
	}
}

func dial(ctx context.Context, l *netns.Lab) (*client.Client, error) {
	key, err := l.ClientKey()
	if err != nil {
		return nil, err
	}
	return client.Open(ctx, client.Config{Servers: l.Servers(), Key: key})
}

// puts writes keys with a prefix, several at a time, until so many are written or the time is over.
// It returns how many.
func puts(ctx context.Context, db *client.Client, prefix string, most int, length time.Duration) (int, error) {
	const workers = 8
	short, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	var done atomic.Int64
	failed := make([]error, workers)
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			for short.Err() == nil && failed[w] == nil {
				n := done.Add(1)
				if n > int64(most) {
					return
				}
				failed[w] = db.Put(ctx, fmt.Sprint(prefix, n), []byte("value"))
			}
		})
	}
	all.Wait()
	return int(min(done.Load(), int64(most))), errors.Join(failed...)
}

// ways counts the entries of followers by how they came.
type ways struct{ fast, all uint64 }

func (w ways) minus(o ways) ways { return ways{w.fast - o.fast, w.all - o.all} }

func (w ways) share() float64 { return float64(w.fast) / float64(max(1, w.all)) }

// waysOf adds up the entries of the first shard on some nodes. What a process has counted is gone
// when it was killed.
func waysOf(ctx context.Context, l *netns.Lab, nodes []int) (sum ways, err error) {
	for _, i := range nodes {
		r := l.Replica(ctx, i, 0)
		if r == nil {
			return sum, fmt.Errorf("node %d does not answer", i)
		}
		o := &r.Offload
		sum.fast += o.Offloaded
		sum.all += o.Offloaded + o.Claimed + o.Plain
	}
	return sum, nil
}

// resumes waits until nearly all entries of all followers go through the kernel, without anything
// being done about it.
func resumes(ctx context.Context, l *netns.Lab, db *client.Client) error {
	const enough, puttings = 0.95, 200
	var last ways
	for until := time.Now().Add(patience); time.Now().Before(until); {
		_, followers, err := l.Roles(ctx, 0)
		if err != nil {
			return err
		}
		before, err := waysOf(ctx, l, followers)
		if err != nil {
			return err
		}
		if _, err := puts(ctx, db, "resume", puttings, patience); err != nil {
			return err
		}
		after, err := waysOf(ctx, l, followers)
		if err != nil {
			return err
		}
		last = after.minus(before)
		if len(followers) == len(l.Nodes())-1 && last.all >= uint64(len(followers)*puttings/10) && last.share() >= enough {
			return nil
		}
	}
	return fmt.Errorf("the offloads do not resume: %d of the last %d entries", last.fast, last.all)
}

// modest is the number of workers of a load under which a machine with few cores has time for more.
const modest = 12

// enough is how many transactions a recorded load must commit.
const enough = 500

// judged runs the recorded load while meanwhile injects faults, and judges the history. Afterwards
// the offloads must work again.
func judged(ctx context.Context, l *netns.Lab, workers int, meanwhile check) (tally history.Tally, err error) {
	dir, err := os.MkdirTemp("", "anode-offload-")
	if err != nil {
		return tally, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a directory of /tmp
	key, err := l.ClientKey()
	if err != nil {
		return tally, err
	}
	cluster := history.Cluster{Servers: l.Servers(), Key: key}
	spec := history.LoadSpec{Cluster: cluster, Round: 1, Process: 1, Seed: 1, Workers: workers, Pause: 2 * time.Millisecond, Connections: 2}
	for _, w := range history.Workloads() {
		spec.Mix = append(spec.Mix, w.Name)
	}
	recorder, err := history.CreateRecorder(dir, "clients", false)
	if err != nil {
		return tally, err
	}
	load, err := history.NewLoad(ctx, spec, recorder)
	if err != nil {
		return tally, errors.Join(err, recorder.Close())
	}
	defer load.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan struct{})
	began := time.Now()
	go func() { defer close(ended); load.Run(running) }()
	err = meanwhile(ctx, l)
	for until := time.Now().Add(patience); err == nil && load.Tally().Committed < enough && time.Now().Before(until); {
		time.Sleep(20 * time.Millisecond) // the machine is busy
	}
	stop()
	<-ended
	tally = load.Tally()
	if err := errors.Join(err, recorder.Close(), l.Heal(ctx)); err != nil {
		return tally, err
	}
	for i := range l.Nodes() {
		if !l.Runs(i) {
			return tally, fmt.Errorf("node %d has ended by itself", i)
		}
	}
	if _, err := history.ReadLast(ctx, cluster, dir, history.LastRound{Number: 1, Lasted: time.Since(began)}); err != nil {
		return tally, err
	}
	h, violations, err := history.ReadDir(dir)
	if err != nil {
		return tally, err
	}
	if j := history.Judge(1, h, violations); !j.OK() {
		return tally, fmt.Errorf("%v", j)
	}
	if tally.Committed < enough {
		return tally, fmt.Errorf("the clients did next to nothing: %+v", tally)
	}
	db, err := dial(ctx, l)
	if err != nil {
		return tally, err
	}
	defer db.Close()
	return tally, resumes(ctx, l, db)
}
