package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
)

// ext4Disks gives each node an ext4 of 300 MiB.
func (p *processes) ext4Disks() {
	p.t.Helper()
	if os.Geteuid() != 0 && os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		p.t.Skip("only root can mount a disk")
	}
	needTools(p.t, "mkfs.ext4", "xfs_io")
	for i := range p.nodes {
		p.onDisk(i, `mkdir "$0"; mkfs.ext4 -q -m 0 -b 4096 "$0.image" 300M; mount -o loop "$0.image" "$0"`)
		p.t.Cleanup(func() { _ = unix.Unmount(p.disk(i), unix.MNT_DETACH) })
	}
}

// onDisk runs a script whose argument is the directory of a node's disk.
func (p *processes) onDisk(i int, script string) {
	p.t.Helper()
	if out, err := exec.Command("bash", "-ec", script, p.disk(i)).CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// leave lets another program take all of a disk, except for some MiB.
func (p *processes) leave(i int, mebibytes int64) {
	p.t.Helper()
	f, err := os.OpenFile(filepath.Join(p.disk(i), "filler"), os.O_CREATE|os.O_WRONLY, 0o600)
	succeeds(p.t, err)
	defer f.Close()
	end := int64(0)
	for size := int64(1 << 30); size >= 4096; {
		if unix.Fallocate(int(f.Fd()), 0, end, size) == nil {
			end += size
		} else {
			size /= 2
		}
	}
	succeeds(p.t, f.Truncate(max(0, end-mebibytes<<20)))
	succeeds(p.t, f.Sync())
}

// keepWriting writes to both shards until the test ends. No write may fail.
func (p *processes) keepWriting() {
	db := p.open()
	ctx := p.t.Context()
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if err := db.Put(within(p.t, patience), fmt.Sprint("k", i%50), fmt.Append(nil, i)); err != nil && ctx.Err() == nil {
				p.t.Errorf("one bad disk of three stops a write: %v", err)
				return
			}
			wait.Sleep(ctx, 20*time.Millisecond)
		}
	})
	p.t.Cleanup(writer.Wait)
}

// says waits until `anode health` has an exit code, and prints a text.
func (p *processes) says(i, exit int, text string) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		out, errs, got := run(p.t, "health", "--admin", p.admin(i))
		if got == exit && strings.Contains(out+errs, text) {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("want exit code %d and %q, got %d: %s%s", exit, text, got, out, errs)
		}
	}
}

// leadsNothing waits until other nodes lead both shards.
func (p *processes) leadsNothing(i int) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		replicas := p.status()[(i+1)%len(p.nodes)].Replicas
		if !slices.ContainsFunc(replicas, func(r admin.ReplicaStatus) bool { return r.Leader == "" || r.Leader == string(rune('a'+i)) }) {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("node %d still leads", i)
		}
	}
}

// The disk of a leader gets each trouble. The node and the alerts of a real Prometheus say so, and
// the shards serve on.
func TestSlowAlertsOfDisks(t *testing.T) {
	for name, trouble := range map[string]func(p *processes, node int, alerts func(string)){
		"short": func(p *processes, node int, alerts func(string)) {
			p.leave(node, 30)
			p.says(node, 0, "the disk is short of space")
			alerts(`alertname="AnodeDiskShort"`)
			p.leave(node, 5)
			p.leadsNothing(node)
			p.says(node, 1, "the replica stores no writes")
			alerts(`alertname="AnodeFailure", cause="disk_space"`)
			p.leave(node, 300)
			p.says(node, 0, "ok")
		},
		"slow": func(p *processes, node int, alerts func(string)) {
			p.onDisk(node, `for _ in {1..12}; do fsfreeze --freeze "$0"; sleep 0.6; fsfreeze --unfreeze "$0"; sleep 0.02; done`)
			alerts(`alertname="AnodeDiskSlow"`)
		},
		"failing": func(p *processes, node int, alerts func(string)) {
			p.limit(unix.RLIMIT_FSIZE, 0, node)
			p.says(node, 1, "file too large")
			p.limit(unix.RLIMIT_FSIZE, unix.RLIM_INFINITY, node)
			alerts(`alertname="AnodeDiskErrors"`)
			p.says(node, 0, "ok")
		},
		"dead": func(p *processes, node int, alerts func(string)) {
			p.onDisk(node, `xfs_io -x -c shutdown "$0"`)
			p.says(node, 1, "repair or replace the disk")
			p.leadsNothing(node)
			alerts(`alertname="AnodeFailure", cause="disk"`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProcesses(t)
			p.ext4Disks()
			p.start()
			p.formed()
			watcher, node := startPrometheus(p), p.leaderOf(0)
			p.keepWriting()
			watcher.await("count(rate(anode_journal_failures_total[1m])) == 6")
			watcher.await(`absent(ALERTS{alertname=~"AnodeDiskShort|AnodeDiskErrors"})`)
			trouble(p, node, func(labels string) { watcher.await(fmt.Sprintf("ALERTS{instance=%q, %s}", p.admin(node), labels)) })
		})
	}
}

// Another program takes the last byte of all disks, and the nodes are killed. With a little space
// they start, and can be dumped and emptied.
func TestSlowNodesStartOnNearlyFullDisks(t *testing.T) {
	t.Parallel()
	p := newProcesses(t)
	p.ext4Disks()
	p.start()
	p.formed()
	p.must("put", "kept", "v")
	for i := range p.nodes {
		p.leave(i, 0)
	}
	p.kill()
	for i := range p.nodes {
		p.leave(i, 3)
	}
	for range 3 { // a start takes next to nothing
		p.start()
		p.must("get", "kept")
		p.kill()
	}
	p.start()
	p.must("dump", filepath.Join(t.TempDir(), "dump"))
	if _, errs, exit := run(t, append([]string{"put", "kept", "w"}, p.reach()...)...); exit == 0 || !strings.Contains(errs, "disk space") {
		t.Errorf("an overwrite has exit code %d: %s", exit, errs)
	}
	if got := p.must("get", "kept"); got != "v\n" {
		t.Errorf("the key holds %q", got)
	}
	p.must("delete", "kept")
}
