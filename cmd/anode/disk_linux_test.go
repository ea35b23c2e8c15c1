package main_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/topology"
)

// The disks of all nodes are full, or no process can open another file. Then a leader becomes slow,
// and a node is restarted. The others elect a leader, because every replica has reserved what it
// needs for that, and nothing is lost.
func TestWithoutSpaceOrDescriptorsNothingIsLost(t *testing.T) {
	for name, shortage := range map[string]func(*processes){
		"full disks":          (*processes).fillDisks,
		"no file descriptors": func(p *processes) { p.limit(unix.RLIMIT_NOFILE, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newProcesses(t)
			if name == "full disks" {
				t.Setenv("ANODE_DURABILITY", "memory") // otherwise a node needs room to start
				p.smallDisks()
			}
			p.start()
			p.formed()
			p.must("put", "k", "v")
			shortage(p)
			p.pause(0)
			p.must("txn", "add changes 1", "get k")
			p.resume(0)
			for i := range p.nodes { // each of them is one of the two that are left, once
				if err := p.nodes[i].Signal(syscall.Signal(0)); err != nil {
					t.Fatalf("node %d has ended: %s", i, p.nodes[i].Log())
				}
			}
			p.must("txn", "add changes 1")
			if name == "full disks" {
				p.stop(1)
				p.again(1)
				p.pause(2)
				p.must("txn", "add changes 1", "get k")
				p.resume(2)
			}
			if got := p.must("get", "k"); got != "v\n" {
				t.Errorf("it holds %q", got)
			}
		})
	}
}

// formed waits until all shards serve. Before that, they need their disks.
func (p *processes) formed() {
	p.t.Helper()
	p.eventually("all shards are formed", func(r *admin.ReplicaStatus) bool { return r.Status == "normal" })
}

// leaderOf returns the node that leads a shard, or the first node during an election.
func (p *processes) leaderOf(shard topology.ID) int {
	p.t.Helper()
	for i, n := range p.status() {
		if slices.ContainsFunc(n.Replicas, func(r admin.ReplicaStatus) bool { return r.Shard == shard && r.Leads }) {
			return i
		}
	}
	return 0
}

// No node can write to its disk, and a leader is slow. All nodes stay alive with their data, report
// the problem, and go on when their disks work again.
func TestDisksThatFailCostNoData(t *testing.T) {
	t.Parallel()
	p := startProcesses(t)
	p.formed()
	p.must("put", "k", "v")
	p.limit(unix.RLIMIT_FSIZE, 0) // no write to any file
	leader := p.leaderOf(0)
	p.pause(leader)
	// One of the others promises a view first and stands still. The last one then hears nobody.
	said, node := "", 0
	for deadline := time.Now().Add(patience); !strings.Contains(said, "the disk fails"); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("no node says that its disk fails: %s", said)
		}
		if node = (node + 1) % len(p.nodes); node == leader {
			continue
		}
		_, said, _ = run(t, "health", "--admin", p.admin(node))
	}
	if out, errs, exit := run(t, "health", "--live", "--admin", p.admin(node)); exit != 0 {
		t.Errorf("a supervisor would restart the node: %s%s", out, errs)
	}
	p.resume(leader)
	p.limit(unix.RLIMIT_FSIZE, unix.RLIM_INFINITY)
	if got := p.must("get", "k"); got != "v\n" {
		t.Errorf("it holds %q", got)
	}
	for i := range p.nodes {
		p.healthy(i)
	}
}

// Disks take no writes. With one of them, the shards serve as before. With all, nodes with async
// acknowledge writes as long as the loss window allows, and then writes wait. The nodes report the
// problem. When the disks work again, they get what they have missed.
func TestSlowDisksThatTakeNoWrites(t *testing.T) {
	t.Setenv("ANODE_ELECTION_TIMEOUT", "5s") // an election would need the disks
	t.Setenv("ANODE_DURABILITY", "async")
	t.Setenv("ANODE_LOSS_WINDOW", "3s")
	p := startProcesses(t)
	p.formed()
	p.must("put", "k", "before")
	p.limit(unix.RLIMIT_FSIZE, 0, 1)
	for began := time.Now(); time.Since(began) < 4*time.Second; time.Sleep(100 * time.Millisecond) {
		p.must("put", "k", "one disk fails")
	}
	db := p.open() // so that the write is fast
	p.limit(unix.RLIMIT_FSIZE, 0)
	if err := db.Put(within(t, patience), "k", []byte("all fail")); err != nil {
		t.Fatal(err)
	}
	p.says(0, 1, "the disk does not store the journal")
	p.says(0, 1, "file too large")
	time.Sleep(3 * time.Second) // the nodes report the failure at once, before the loss window ends
	if _, said, exit := run(t, append([]string{"put", "k", "too late", "--timeout", "1s"}, p.reach()...)...); exit == 0 {
		t.Errorf("a write is acknowledged that a power cut would lose: %s", said)
	}
	if got := p.must("get", "k"); got != "all fail\n" {
		t.Errorf("while no disk works, it holds %q", got)
	}
	p.limit(unix.RLIMIT_FSIZE, unix.RLIM_INFINITY)
	p.says(0, 0, "ok")
	p.must("put", "k", "v")
	p.kill()
	t.Setenv("ANODE_ELECTION_TIMEOUT", "100ms")
	p.start()
	if got := p.must("get", "k"); got != "v\n" {
		t.Errorf("it holds %q", got)
	}
}

// must runs a command of a client.
func (p *processes) must(args ...string) string {
	p.t.Helper()
	out, errs, exit := run(p.t, append(args, p.reach()...)...)
	if exit != 0 {
		p.t.Fatalf("%v: %d, %s", args, exit, errs)
	}
	return out
}

// pause stops a process for long enough that the others elect another leader.
func (p *processes) pause(i int) {
	succeeds(p.t, p.nodes[i].Signal(syscall.SIGSTOP))
	time.Sleep(300 * time.Millisecond)
}

func (p *processes) resume(i int) {
	succeeds(p.t, p.nodes[i].Signal(syscall.SIGCONT))
}

// limit sets how much the running nodes may have of something, or only some of them.
func (p *processes) limit(what int, n uint64, only ...int) {
	for i, node := range p.nodes {
		if len(only) > 0 && !slices.Contains(only, i) {
			continue
		}
		var was unix.Rlimit
		err := unix.Prlimit(node.Pid, what, nil, &was)
		if err == nil {
			err = unix.Prlimit(node.Pid, what, &unix.Rlimit{Cur: min(n, was.Max), Max: was.Max}, nil)
		}
		if err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *processes) disk(i int) string { return filepath.Join(p.dir, fmt.Sprint(i)) }

// smallDisks gives each node a disk of its own.
func (p *processes) smallDisks() {
	for i := range p.nodes {
		if err := os.Mkdir(p.disk(i), 0o700); err != nil {
			p.t.Fatal(err)
		}
		if err := unix.Mount("tmpfs", p.disk(i), "tmpfs", 0, "size=64k"); errors.Is(err, unix.EPERM) {
			p.t.Skip("only root can make a small disk")
		} else if err != nil {
			p.t.Fatal(err)
		}
		p.t.Cleanup(func() { _ = unix.Unmount(p.disk(i), unix.MNT_DETACH) })
	}
}

func (p *processes) fillDisks() {
	for i := range p.nodes {
		if err := os.WriteFile(filepath.Join(p.disk(i), "log"), make([]byte, 1<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
			p.t.Fatalf("the disk of node %d is not full: %v", i, err)
		}
	}
}
