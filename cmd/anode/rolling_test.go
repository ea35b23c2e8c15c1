package main_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
)

// A rolling restart as in docs/operations.md loses nothing, also if one node comes back with an
// empty data directory.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	do := func(args ...string) string {
		t.Helper()
		out, errs, exit := run(t, append(args, p.reach()...)...)
		if exit != 0 {
			t.Fatalf("%v: %d, %s", args, exit, errs)
		}
		return out
	}
	for i := range 20 {
		do("put", fmt.Sprintf("k%02d", i), fmt.Sprint(i))
	}
	before := do("scan")
	for i := range p.nodes {
		p.stop(i)
		do("txn", "add restarts 1")
		if i == 1 {
			if err := os.RemoveAll(filepath.Join(p.dir, fmt.Sprint(i))); err != nil {
				t.Fatal(err)
			}
		}
		p.again(i)
	}
	if after := do("scan", "k"); after != before || strings.Count(after, "\n") != 20 {
		t.Errorf("before\n%s\nafter\n%s", before, after)
	}
	if got := do("get", "restarts"); got != "3\n" {
		t.Errorf("%q restarts", got)
	}
}

// Nodes are restarted while clients write. No acknowledged write is lost, and no client gets an
// error.
func TestStoppingUnderLoad(t *testing.T) {
	p := startProcesses(t)
	db := p.open()
	var stop atomic.Bool
	var slowest atomic.Int64
	acknowledged := make([]int, 8)
	var writers errgroup.Group
	for w := range acknowledged {
		writers.Go(func() error {
			for n := 0; n < 10 || !stop.Load(); n++ {
				began := time.Now()
				err := db.Update(within(t, patience), func(ctx context.Context, tx *client.Txn) error {
					if err := tx.Put(ctx, fmt.Sprintf("w%d/%06d", w, n), []byte("x")); err != nil {
						return err
					}
					return tx.Put(ctx, fmt.Sprintf("last%d", w), []byte(fmt.Sprint(n)))
				})
				if err != nil {
					return fmt.Errorf("writer %d, write %d: %w", w, n, err)
				}
				acknowledged[w] = n + 1
				if took := int64(time.Since(began)); took > slowest.Load() {
					slowest.Store(took)
				}
			}
			return nil
		})
	}
	for i := range p.nodes {
		p.stop(i)
		p.again(i)
	}
	stop.Store(true)
	if err := writers.Wait(); err != nil {
		t.Error(err)
	}
	for w, want := range acknowledged {
		pairs, err := db.Scan(within(t, patience), client.ScanOptions{Prefix: fmt.Sprintf("w%d/", w)})
		if err != nil || len(pairs) != want {
			t.Errorf("writer %d was acknowledged %d writes, and %d are there: %v", w, want, len(pairs), err)
		}
	}
	t.Logf("%v writes, the slowest took %v", acknowledged, time.Duration(slowest.Load()))
}

// An operator restarts one node after the other without waiting, or all at once. Without data on
// disk, each node delays its stop until the others have their data again, and nothing is lost.
func TestHastyRestartsLoseNothing(t *testing.T) {
	t.Parallel()
	p := startInMemory(t)
	for i := range 8 {
		p.must("put", fmt.Sprint("k", i), strings.Repeat("v", 100_000))
	}
	before := p.must("scan")
	restart := func(i int) {
		if err := p.nodes[i].End(syscall.SIGTERM); err != nil {
			t.Errorf("node %d ended with %v: %s", i, err, p.nodes[i].Log())
		}
		p.nodes[i] = serve(t, filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
	}
	for i := range p.nodes {
		restart(i)
	}
	if after := p.must("scan"); after != before {
		t.Errorf("one after the other: %d bytes before, and %d after", len(before), len(after))
	}
	for i := range p.nodes {
		p.healthy(i)
	}
	var all sync.WaitGroup
	for i := range p.nodes {
		all.Go(func() { restart(i) })
	}
	all.Wait()
	if after := p.must("scan"); after != before {
		t.Errorf("all at once: %d bytes before, and %d after", len(before), len(after))
	}
}

// A node is stopped while the others are dead. It waits for them, logs that, and stops at the
// latest when stop-wait is over. A second signal ends it at once, unless it comes with the first
// one.
func TestTheWaitBeforeAStopIsBounded(t *testing.T) {
	t.Parallel()
	for _, signals := range []int{1, 2} {
		wrong := ""
		for range 5 { // on a busy machine, the two signals that belong together may come far apart
			if wrong = stopAlone(t, signals); wrong == "" {
				break
			}
		}
		if wrong != "" {
			t.Errorf("after %d signals: %s", signals, wrong)
		}
	}
}

// stopAlone stops a node while the others are dead, by a number of signals. It returns what is
// wrong.
func stopAlone(t *testing.T, signals int) string {
	t.Helper()
	p := newProcesses(t)
	p.configure("durability: memory\nstop-wait: " + []string{"", "2s", "1h"}[signals])
	p.start()
	p.must("put", "k", "v")
	for i := range 2 {
		_ = p.nodes[i].End(syscall.SIGKILL)
	}
	began := time.Now()
	for range signals {
		for range 2 { // like timeout(1)
			_ = p.nodes[2].Signal(syscall.SIGTERM) // the previous signal may have ended it
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(300 * time.Millisecond)
	}
	err := p.nodes[2].Wait()
	said := p.nodes[2].Log()
	switch {
	case (err != nil) != (signals == 2) || time.Since(began) < 600*time.Millisecond:
		return fmt.Sprintf("it ends after %v: %v", time.Since(began), err)
	case !strings.Contains(said, "waits before it stops") ||
		!strings.Contains(said, "shards 0, 1 need a, b to be back first"):
		return "it does not say for whom it waits:\n" + said
	case strings.Contains(said, "second signal") != (signals == 2):
		return "it says:\n" + said
	}
	return ""
}

// Three rolling restarts change the keys as in docs/operations.md. Clients are served all the time,
// and nothing is lost.
func TestSlowKeysAreChanged(t *testing.T) {
	p := startProcesses(t)
	const (
		oldReplica, newReplica = "00112233445566778899aabbccddeeff", "0f1e2d3c4b5a69788796a5b4c3d2e1f0"
		oldClient, newClient   = "ffeeddccbbaa99887766554433221100", "f0e1d2c3b4a5968778695a4b3c2d1e0f"
	)
	p.write("keys", "replica: "+oldReplica+"\nclient: "+oldClient+"\n")
	p.write("client-old", "client: "+oldClient+"\n")
	p.write("client-both", "client: "+oldClient+"\nclient-also: "+newClient+"\n")
	p.write("client-new", "client: "+newClient+"\n")
	try := func(keys string, limit time.Duration, args ...string) (string, int) {
		t.Helper()
		out, errs, exit := run(t, append(args, "--servers", p.host+":7000,"+p.host+":7100,"+p.host+":7200",
			"--key-file", filepath.Join(p.dir, keys), "--timeout", limit.String())...)
		return out + errs, exit
	}
	adds := 0
	add := func(keys string) {
		t.Helper()
		if out, exit := try(keys, patience, "txn", "add changes 1"); exit != 0 {
			t.Fatalf("with %s: %s", keys, out)
		}
		adds++
	}
	add("client-old")
	for _, step := range []struct {
		keys    string
		clients []string // the key files of clients that are served during the step
	}{
		{"replica: " + oldReplica + "\nreplica-also: " + newReplica + "\nclient: " + oldClient + "\nclient-also: " + newClient + "\n", []string{"client-old", "client-both"}},
		{"replica: " + newReplica + "\nreplica-also: " + oldReplica + "\nclient: " + newClient + "\nclient-also: " + oldClient + "\n", []string{"client-both"}},
		{"replica: " + newReplica + "\nclient: " + newClient + "\n", []string{"client-new"}},
	} {
		p.write("keys", step.keys)
		for i := range p.nodes {
			p.stop(i)
			for _, keys := range step.clients {
				add(keys)
			}
			p.again(i)
		}
	}
	if out, _ := try("client-new", patience, "get", "changes"); out != fmt.Sprintln(adds) {
		t.Errorf("%q after %d additions", out, adds)
	}
	add("client-both") // it logs in with its second key
	if out, exit := try("client-old", time.Second, "get", "changes"); exit != 1 {
		t.Errorf("with the old key: exit code %d, %s", exit, out)
	}
}

// stop waits until a node is ready, and stops it.
func (p *processes) stop(i int) {
	p.t.Helper()
	p.healthy(i)
	if err := p.nodes[i].End(syscall.SIGTERM); err != nil {
		p.t.Errorf("node %d ended with %v", i, err)
	}
}

// again starts a node again, and waits until it is ready.
func (p *processes) again(i int) {
	p.t.Helper()
	p.nodes[i] = serve(p.t, filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
	p.healthy(i)
}

// healthy waits until a node is ready.
func (p *processes) healthy(i int) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		_, errs, exit := run(p.t, "health", "--admin", p.admin(i))
		if exit == 0 {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatal(errs)
		}
	}
}
