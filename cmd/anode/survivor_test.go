package main_test

import (
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/admin"
)

// level waits until all replicas of each shard have applied the same.
func (p *processes) level() {
	p.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		applied, nodes := map[string]int{}, p.status()
		for _, n := range nodes {
			for _, r := range n.Replicas {
				applied[fmt.Sprint(r.Shard, r.Log.Applied)]++
			}
		}
		if len(applied) == 2 {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("some replicas lag: %+v", nodes)
		}
	}
}

// cannotTell waits until a node no longer knows that its shards are lost. It must not deny it then.
func (p *processes) cannotTell(node int) {
	p.t.Helper()
	await(p.t, "the command says that it cannot tell", func() bool {
		out, errs, exit := run(p.t, "recover", "--wait", "0s", "--admin", p.admin(node))
		if exit == 0 {
			p.t.Fatalf("node %d says of lost shards: %s", node, out)
		}
		return exit == 1 && out == "" && strings.Contains(errs, "cannot tell whether data is lost in shards 0-1")
	})
}

// acceptBesideAPause accepts the losses at a node. When the command begins, another node has been
// paused for so long that the losses are no longer known. It resumes when the command waits for it.
func (p *processes) acceptBesideAPause(node, paused int) (out, errs string, err error) {
	p.t.Helper()
	succeeds(p.t, p.nodes[paused].Signal(syscall.SIGSTOP))
	for asked := range p.nodes {
		if asked != paused {
			p.cannotTell(asked)
		}
	}
	var stdout strings.Builder
	cmd := exec.CommandContext(p.t.Context(), binary, "recover", "--accept-data-loss", "--wait", patience.String(), "--admin", p.admin(node))
	cmd.Stdout = &stdout
	command := spawn(p.t, cmd, math.MaxInt)
	await(p.t, "the command waits", func() bool { return strings.Contains(command.Log(), "waiting for shard") })
	succeeds(p.t, p.nodes[paused].Signal(syscall.SIGCONT))
	err = command.Wait()
	return stdout.String(), command.Log(), err
}

// Two of three nodes are killed. What the third still holds can be dumped. When the two have
// restarted all shards are lost, and go on from the third node's copy: nothing is missing.
func TestASurvivorsCopyIsDumpedAndRecovered(t *testing.T) {
	t.Parallel()
	p := startInMemory(t)
	var script strings.Builder
	for i := range 200 {
		fmt.Fprintf(&script, "put k%03d %d\n", i, i)
	}
	p.must("txn", script.String())
	before := p.must("scan")
	p.level()
	for i := range 2 {
		_ = p.nodes[i].End(syscall.SIGKILL) // it was killed, that is its error
	}
	file := filepath.Join(p.dir, "dump")
	_, errs, exit := run(t, append([]string{"dump", file, "--timeout", "1s"}, p.reach()...)...)
	if exit != 1 || !strings.Contains(errs, "--incomplete") {
		t.Errorf("a dump without a leader: exit code %d, %s", exit, errs)
	}
	out := p.must("dump", "--incomplete", file)
	for _, args := range [][]string{{"restore", "--check", file}, append([]string{"restore", file}, p.reach()...)} {
		if _, errs, exit := run(t, args...); exit != 1 || !strings.Contains(errs, "`anode restore --incomplete` restores the 200 keys") {
			t.Errorf("%v: exit code %d, %s", args, exit, errs)
		}
	}
	checked, errs, exit := run(t, "restore", "--check", "--incomplete", file)
	if exit != 0 {
		t.Errorf("a check with --incomplete: exit code %d, %s", exit, errs)
	}
	for name, output := range map[string]string{"dump": out, "restore --check": checked} {
		if !strings.Contains(output, "200 keys") ||
			strings.Count(output,
				"is incomplete: it had no leader, and the dump has the copy of node c") != 2 {
			t.Errorf("%s: %s", name, output)
		}
	}

	for i := range 2 {
		p.nodes[i] = serve(t, filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
	}
	p.eventually("all are lost", func(r *admin.ReplicaStatus) bool { return r.Lost })

	plan, errs, exit := p.runRecover("--admin", p.admin(0))
	if exit != 2 || strings.Count(plan, "it goes on from the copy of node c") != 2 || !strings.Contains(errs, "--accept-data-loss") {
		t.Fatalf("exit code %d, %s%s", exit, plan, errs)
	}
	done, errs, err := p.acceptBesideAPause(2, 1)
	if err != nil || strings.Count(errs, "it goes on from the copy of node c") != 2 || strings.Count(done, "serves again") != 2 {
		t.Fatalf("%v, %s%s", err, done, errs)
	}
	if after := p.must("scan"); after != before || strings.Count(after, "\n") != 200 {
		t.Errorf("before\n%s\nafter\n%s", before, after)
	}
	p.must("put", "k000", "new")
	if out, _, exit := run(t, "recover", "--admin", p.admin(1)); exit != 0 || !strings.Contains(out, "no shard") {
		t.Errorf("exit code %d, %s", exit, out)
	}
}
