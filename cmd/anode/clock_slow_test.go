//go:build slow

package main_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

// startWithClocks starts three nodes whose clocks a test can set. The returned function sets those
// of two nodes, and waits until the shards have noticed.
func startWithClocks(t *testing.T) (p *processes, db *client.Client, set func(ahead time.Duration)) {
	p = withSettings(t, "")
	node := filepath.Join(p.dir, "anode")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-tags", "torture", "-o", node, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for i := range p.nodes {
		cmd := exec.CommandContext(t.Context(), node, "serve", "--config", filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
		cmd.Env = append(os.Environ(), "ANODE_CLOCKS="+p.dir)
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		cmd.WaitDelay = patience
		succeeds(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // the context has ended, that is its error
		p.nodes[i] = cmd
	}
	for i := range p.nodes {
		p.healthy(i)
	}
	p.level()
	db = p.open()
	return p, db, func(ahead time.Duration) {
		for _, n := range p.nodes[:2] {
			p.write("new", fmt.Sprintf(`{"Wall":%d}`, ahead))
			succeeds(t, os.Rename(filepath.Join(p.dir, "new"), filepath.Join(p.dir, strconv.Itoa(n.Process.Pid))))
		}
		for i := range 10 { // keys of both shards
			await(t, "the shards have the time", func() bool {
				now, err := db.NowFor(within(t, patience), fmt.Sprint("k", i))
				return err == nil && (time.Until(now)-ahead).Abs() < 10*time.Minute
			})
		}
	}
}

// restorable returns how many keys a backup has, or -1 and the error.
func restorable(t *testing.T, args ...string) (int, string) {
	out, errs, exit := run(t, append([]string{"restore", "--check", "-o", "json"}, args...)...)
	var has struct{ Keys int }
	if exit != 0 || json.Unmarshal([]byte(out), &has) != nil {
		return -1, errs
	}
	return has.Keys, ""
}

func TestSlowClocksWereAhead(t *testing.T) {
	t.Parallel()
	p, db, set := startWithClocks(t)
	ctx, followed, config := within(t, 5*patience), filepath.Join(p.dir, "followed"), filepath.Join(p.dir, "2.yaml")
	follower := exec.CommandContext(t.Context(), binary, "backup", "--config", config, "--follow", followed)
	succeeds(t, follower.Start())
	t.Cleanup(func() { _ = follower.Wait() }) // it is killed
	keys := 0
	put := func(n int) {
		var last client.Stamp
		for range n {
			var stamp client.Stamp
			succeeds(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return tx.Put(ctx, fmt.Sprint("k", keys), nil)
			}, client.StampTo(&stamp)))
			if stamp.Compare(last) <= 0 {
				t.Fatalf("the stamp %v comes after %v", stamp, last)
			}
			keys, last = keys+1, stamp
		}
	}
	succeeds(t, db.Put(ctx, "before", nil, client.WithTTL(time.Hour)))
	set(8 * time.Hour)
	put(3)
	_, err := db.Snapshot(ctx) // both shards are ahead
	succeeds(t, err)
	set(0)
	put(100)
	p.reports(0, "the shard's clock is ahead")

	began := time.Now()
	succeeds(t, db.Put(ctx, "lock", nil, client.WithTTL(2*time.Second)))
	await(t, "the lock expires", func() bool {
		_, err := db.Get(ctx, "lock")
		return errors.Is(err, client.ErrNotFound)
	})
	if lived := time.Since(began); lived < time.Second { // clocks differ by the delay of messages
		t.Errorf("the lock has expired after %v", lived)
	}
	_, err = db.Get(ctx, "before")
	succeeds(t, err)
	want := keys + 1

	await(t, "the backup that follows has all keys", func() bool { n, _ := restorable(t, followed); return n == want })
	at, once := time.Now().Format(time.RFC3339Nano), filepath.Join(p.dir, "once")
	if _, errs, exit := run(t, "backup", "--config", config, once); exit != 0 {
		t.Fatalf("exit code %d, %s", exit, errs)
	}
	if n, errs := restorable(t, once); n != want {
		t.Errorf("%d keys, want %d: %s", n, want, errs)
	}
	put(10)
	if n, errs := restorable(t, "--at", at, once); n != want && !strings.Contains(errs, "clocks") {
		t.Errorf("%d keys at %s, want %d: %s", n, at, want, errs)
	}
}
