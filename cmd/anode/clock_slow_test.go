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
		p.startWithClock(i, 0)
	}
	for i := range p.nodes {
		p.healthy(i)
	}
	p.level()
	db = p.open()
	return p, db, func(ahead time.Duration) {
		for _, n := range p.nodes[:2] {
			p.write("new", fmt.Sprintf(`{"Wall":%d}`, ahead))
			succeeds(t, os.Rename(filepath.Join(p.dir, "new"), filepath.Join(p.dir, strconv.Itoa(n.Pid))))
		}
		for i := range 10 { // keys of both shards
			await(t, "the shards have the time", func() bool {
				now, err := db.NowFor(within(t, patience), fmt.Sprint("k", i))
				return err == nil && (time.Until(now)-ahead).Abs() < 10*time.Minute
			})
		}
	}
}

// startWithClock starts a node of [startWithClocks] whose clock is wrong from the beginning.
func (p *processes) startWithClock(i int, ahead time.Duration) {
	cmd := exec.CommandContext(p.t.Context(), "sh", "-c", `echo "$1" >"$ANODE_CLOCKS/$$" && exec "$ANODE_CLOCKS/anode" serve --config "$2"`,
		"sh", fmt.Sprintf(`{"Wall":%d}`, ahead), filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
	cmd.Env = append(os.Environ(), "ANODE_CLOCKS="+p.dir)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = patience
	node := spawn(p.t, cmd, 0)
	p.t.Cleanup(func() { _ = node.Wait() }) // the context has ended, that is its error
	p.nodes[i] = node
}

// stopWithClocks stops all nodes of [startWithClocks] in order.
func (p *processes) stopWithClocks() {
	p.level()
	for _, n := range p.nodes {
		succeeds(p.t, n.Signal(os.Interrupt))
	}
	for _, n := range p.nodes {
		succeeds(p.t, n.Wait())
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

// The cluster is down for eight hours. Its first leader knows two clocks, and one is far behind.
func TestSlowOneWrongClockAtARestart(t *testing.T) {
	t.Parallel()
	const down = 8 * time.Hour
	p, db, _ := startWithClocks(t)
	ctx := within(t, 5*patience)
	succeeds(t, db.Put(ctx, "k", nil, client.WithTTL(down+time.Hour)))
	p.stopWithClocks()
	p.startWithClock(0, down)
	p.startWithClock(1, -10_000*time.Hour)
	db = p.open()
	succeeds(t, db.Put(ctx, keyOf(0), nil), db.Put(ctx, keyOf(1), nil))
	p.startWithClock(2, down)
	var now, expires time.Time
	await(t, "the shard has the time", func() bool {
		var err error
		now, err = db.NowFor(ctx, "k")
		return err == nil && time.Until(now) > down/2
	})
	succeeds(t, db.Put(ctx, keyOf(0), nil), db.Put(ctx, keyOf(1), nil)) // after the step in the log
	succeeds(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		expires, err = tx.Expires(ctx, "k")
		return err
	}))
	if left := expires.Sub(now); left > time.Hour+time.Minute || left < time.Hour/2 {
		t.Errorf("%v are left of the last hour", left)
	}
}

// Only one shard is written while the clocks are ahead, and the backup cannot reach the cluster.
func TestSlowABackupThatLacksWrites(t *testing.T) {
	t.Parallel()
	p, db, set := startWithClocks(t)
	ctx, dir, config := within(t, 5*patience), filepath.Join(p.dir, "backup"), filepath.Join(p.dir, "2.yaml")
	first := p.open() // its sessions end while the clocks are right
	succeeds(t, first.Put(ctx, keyOf(0), nil))
	_, err := first.Snapshot(ctx)
	succeeds(t, err, first.Close())
	set(8 * time.Hour)
	for range 3 { // a journal does not say that its last entry is chosen
		succeeds(t, db.Put(ctx, keyOf(0), []byte("later")))
	}
	p.level()
	p.kill() // an orderly stop would complete the logs
	if _, errs, _ := run(t, "backup", "--config", config, "--timeout", "100ms", dir); !strings.Contains(errs, "the files are saved") {
		t.Fatal(errs)
	}
	out, errs, exit := run(t, "restore", "--check", "-o", "json", dir)
	if exit != 1 || !strings.Contains(out, `"result":"incomplete"`) || !strings.Contains(errs, "lacks writes") {
		t.Errorf("--check: exit code %d, %s%s", exit, out, errs)
	}
	empty := withSettings(t, "")
	succeeds(t, os.Symlink(filepath.Join(p.dir, "anode"), filepath.Join(empty.dir, "anode")))
	for i := range empty.nodes {
		empty.startWithClock(i, 0)
	}
	empty.healthy(0)
	config = filepath.Join(empty.dir, "0.yaml")
	if out, errs, exit = run(t, "restore", "--config", config, dir); exit != 1 || !strings.Contains(errs, "--incomplete") {
		t.Errorf("exit code %d, %s%s", exit, out, errs)
	}
	out, errs, exit = run(t, "restore", "--config", config, "--incomplete", dir)
	if exit != 0 || !strings.Contains(out, "1 of 1 keys") || !strings.Contains(errs, "lacks writes") {
		t.Errorf("--incomplete: exit code %d, %s%s", exit, out, errs)
	}
}
