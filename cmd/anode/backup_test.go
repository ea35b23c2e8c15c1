package main_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn/topology"
)

// transfers is a load of transactions over both shards. Each takes 1 from an account and adds it to
// another one, and leaves a mark in both shards.
type transfers struct {
	mu   sync.Mutex
	done []transferred
	tags [2]string
}

type transferred struct {
	name       string
	begun, end time.Time
}

func newTransfers() *transfers {
	l := &transfers{}
	for g := range l.tags {
		l.tags[g] = "{" + keyOf(topology.ID(g)) + "}"
	}
	return l
}

// run writes until the context ends, or the cluster does.
func (l *transfers) run(ctx context.Context, db *client.Client, worker int) {
	for i := 0; ctx.Err() == nil; i++ {
		t := transferred{name: fmt.Sprintf("%d-%d", worker, i), begun: time.Now()}
		err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for g, by := range []int{-1, 1} {
				account := fmt.Sprintf("%saccount-%d", l.tags[g], worker%2)
				old, err := tx.Get(ctx, account)
				if err != nil {
					return err
				}
				n, _ := strconv.Atoi(string(old))
				if err := tx.Put(ctx, account, []byte(strconv.Itoa(n+by))); err != nil {
					return err
				}
				if err := tx.Put(ctx, l.tags[g]+"mark-"+t.name, nil); err != nil {
					return err
				}
			}
			return nil
		})
		if t.end = time.Now(); err != nil {
			t.end = t.end.Add(time.Hour) // nobody heard that it has committed
		}
		l.mu.Lock()
		l.done = append(l.done, t)
		l.mu.Unlock()
	}
}

// check compares the keys of a cluster with what had been written at a time.
func (l *transfers) check(t *testing.T, s *session, at time.Time) {
	t.Helper()
	// The members of a shard estimate the time from each other's clocks.
	const precision = 200 * time.Millisecond
	keys, sum := map[string]bool{}, 0
	for line := range strings.Lines(s.do("", "scan", "-o", "json").out) {
		var pair struct{ Key, Value string }
		if err := json.Unmarshal([]byte(line), &pair); err != nil {
			t.Fatal(err)
		}
		keys[pair.Key] = true
		if strings.Contains(pair.Key, "account-") {
			n, _ := strconv.Atoi(pair.Value)
			sum += n
		}
	}
	if sum != 4000 {
		t.Errorf("at %v: the sum is %d", at, sum)
	}
	found := 0
	for _, x := range l.done {
		a, b := keys[l.tags[0]+"mark-"+x.name], keys[l.tags[1]+"mark-"+x.name]
		switch {
		case a != b:
			t.Errorf("at %v: half of transfer %s is there", at, x.name)
		case !a && x.end.Before(at.Add(-precision)):
			t.Errorf("at %v: transfer %s was acknowledged at %v, and is missing", at, x.name, x.end)
		case a && x.begun.After(at.Add(precision)):
			t.Errorf("at %v: transfer %s began at %v, and is there", at, x.name, x.begun)
		}
		if a {
			found++
		}
	}
	t.Logf("at %v: %d of %d transfers", at, found, len(l.done))
}

// Clients write while one node is backed up again and again, and another one continuously. All
// nodes are killed and restarted, and killed for good. Every time can be restored, with whole
// transactions.
func TestSlowBackupsUnderLoad(t *testing.T) {
	p := startProcesses(t)
	into := filepath.Join(t.TempDir(), "backup")
	load := newTransfers()
	for _, tag := range load.tags {
		p.must("txn", fmt.Sprintf("put %q 1000; put %q 1000", tag+"account-0", tag+"account-1"))
	}
	config := func(i int) string { return filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)) }
	follower := exec.CommandContext(t.Context(), binary, "backup", "--config", config(1), "--follow", into)
	if err := follower.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(within(t, 5*patience))
	defer stop()
	var workers sync.WaitGroup
	for i := range 4 {
		db := p.open()
		workers.Go(func() { load.run(ctx, db, i) })
	}
	var times []time.Time
	for i := range 3 {
		time.Sleep(time.Second)
		times = append(times, time.Now())
		if i == 1 {
			p.kill()
			p.start()
			times = append(times, time.Now())
			continue
		}
		if _, errs, exit := run(t, "backup", "--config", config(0), into); exit != 0 {
			t.Fatalf("exit code %d, %s", exit, errs)
		}
	}
	followed := time.Now().Add(4 * time.Second)
	for deadline := followed.Add(patience); latestOf(t, into).Before(followed); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the backup does not follow: it ends at %v, and not behind %v",
				latestOf(t, into), followed)
		}
	}
	p.kill()
	stop()
	workers.Wait()
	if err := follower.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if err := follower.Wait(); err != nil {
		t.Errorf("a backup that was interrupted: %v", err)
	}
	for _, at := range times {
		s := newSession(t)
		if got := s.do("", "restore", "--at", at.Format(time.RFC3339Nano), into); got.exit != 0 {
			t.Fatalf("%+v", got)
		}
		load.check(t, s, at)
	}
	s, latest := newSession(t), latestOf(t, into)
	if got := s.do("", "restore", into); got.exit != 0 {
		t.Fatalf("%+v", got)
	}
	load.check(t, s, latest)
	s.want(1, "", "is outside of the backup, which has all times from ", "restore", "--check", "--at", time.Now().Format(time.RFC3339), into)
}

// latestOf returns the time at which a backup ends.
func latestOf(t *testing.T, backup string) time.Time {
	t.Helper()
	var latest struct{ Time time.Time }
	out, errs, exit := run(t, "restore", "--check", backup, "-o", "json")
	if err := json.Unmarshal([]byte(out), &latest); err != nil || exit != 0 {
		t.Fatalf("exit code %d, %s: %v", exit, errs, err)
	}
	return latest.Time
}

// Mistakes are refused before anything is written.
func TestBackupRefuses(t *testing.T) {
	path, addr := oneNode(t)
	data := filepath.Join(filepath.Dir(path), "data")
	into := t.TempDir()
	refuse := func(why string, args ...string) {
		t.Helper()
		out, errs, exit := run(t, args...)
		if exit != 1 || out != "" || !strings.Contains(errs, why) {
			t.Errorf("%q: exit code %d, %q, %q\nwant %s", args, exit, out, errs, why)
		}
	}
	refuse("there is no journal in", "backup", "--config", path, into)
	node := serve(t, path)
	refuse("is in the data directory", "backup", "--config", path, filepath.Join(data, "backup"))
	refuse("--keep is 0s", "backup", "--config", path, "--keep", "0s", into)
	t.Setenv("ANODE_DURABILITY", "memory")
	refuse("use `anode dump`", "backup", "--config", path, into)
	t.Setenv("ANODE_DURABILITY", "async")
	if left, err := os.ReadDir(into); err != nil || len(left) > 0 {
		t.Errorf("a refused backup has left %v, %v", left, err)
	}
	if out, errs, exit := run(t, "backup", "--config", path, into); exit != 0 || !strings.Contains(out, "backed up: 2 of 2 shards") {
		t.Fatalf("exit code %d, %q, %q", exit, out, errs)
	}
	refuse("is no directory: --at needs that of a backup", "restore", "--at", "2026-01-02 03:04", path)
	refuse("--at is \"yesterday\"", "restore", "--at", "yesterday", into)
	refuse("there is no backup in "+data, "restore", data)
	refuse("is outside of the backup", "restore", "--check", "--at", "2020-01-02 03:04", into)
	if _, errs, exit := run(t, "put", "a", "b", "--servers", addr); exit != 0 {
		t.Fatal(errs)
	}
	refuse("the cluster is not empty", "restore", into, "--servers", addr)

	_ = node.End(syscall.SIGTERM)
	refuse("the cluster does not answer", "backup", "--config", path, "--timeout", "500ms", into)
	if err := os.RemoveAll(data); err != nil {
		t.Fatal(err)
	}
	serve(t, path)
	refuse("has the backup of another cluster", "backup", "--config", path, into)
}

// Ctrl-C before the first write leaves nothing in $TMPDIR.
func TestInterruptedReplayLeavesNoFiles(t *testing.T) {
	t.Parallel()
	path, addr := oneNode(t)
	serve(t, path)
	into, tmp := t.TempDir(), t.TempDir()
	if _, errs, exit := run(t, "backup", "--config", path, into); exit != 0 {
		t.Fatal(errs)
	}
	// A full pipe stops the restore at its first message.
	r, w, err := os.Pipe()
	succeeds(t, err)
	defer r.Close()
	fd := int(w.Fd())
	for err = syscall.SetNonblock(fd, true); err == nil; {
		_, err = syscall.Write(fd, []byte{' '})
	}
	cmd := exec.CommandContext(t.Context(), binary, "restore", into, "--servers", addr, "--resume")
	cmd.Env, cmd.Stderr = append(os.Environ(), "TMPDIR="+tmp), w
	succeeds(t, syscall.SetNonblock(fd, false), cmd.Start(), w.Close())
	files := func() int {
		all, err := os.ReadDir(tmp)
		succeeds(t, err)
		return len(all)
	}
	await(t, "a temporary file", func() bool { return files() > 0 })
	succeeds(t, cmd.Process.Signal(os.Interrupt))
	await(t, "no temporary file", func() bool { return files() == 0 })
	errs, err := io.ReadAll(r)
	succeeds(t, err)
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(errs), "nothing was written") {
		t.Errorf("%v: %s", err, strings.TrimSpace(string(errs)))
	}
}
