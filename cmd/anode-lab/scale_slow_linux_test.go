package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/scale"
)

// A measurement that is interrupted in its second round reports and draws the first, and leaves
// nothing behind.
func TestSlowScale(t *testing.T) {
	p, n, dir := program(t), name(t), t.TempDir()
	c := command(t, "scale", "--name", n, "--program", p, "--nodes", "4", "--workload", "rmw2", "--share", "0.5",
		"--keys", "300", "--callers", "12", "--processes", "2", "--for", "1s", "--rounds", "1000", "-o", "json", dir)
	var out, said bytes.Buffer
	c.Stdout = &out
	log, err := c.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if said.WriteString(lines.Text() + "\n"); lines.Text() == "round 1 of 1000" {
			awaitGroups(t, n)
			_ = c.Process.Signal(os.Interrupt)
		}
	}
	err = c.Wait()
	if strings.Contains(said.String(), netns.ErrLimits.Error()) && unix.Access("/sys/fs/cgroup", unix.W_OK) != nil {
		t.Skip(&said) // as in a container
	}
	var result scale.Result
	if err == nil || !strings.Contains(said.String(), "interrupted") || json.Unmarshal(out.Bytes(), &result) != nil || len(result.Rows) != 1 {
		t.Fatalf("%v\n%s\n%s", err, &out, &said)
	}
	// Each operation needs a part of an entry, and each entry a packet for each follower.
	r := result.Rows[0]
	if r.Shards != 4 || r.Callers != 16 || r.Ops <= 0 || r.Entries <= 0 || r.Commands <= 0 || r.Packets < 2*r.Entries ||
		r.BusiestCPU <= 0 || r.BusiestCPU >= r.NodesCPU || r.ClientsCPU <= 0 || r.MostLed < 1 {
		t.Errorf("%+v", r)
	}
	for _, f := range []string{scale.File, "throughput.png", "busiest.svg", "counts.svg"} {
		if _, err := os.Stat(filepath.Join(dir, f)); err != nil {
			t.Error(err)
		}
	}
	data, _ := filepath.Glob("/dev/shm/anode-lab-" + n + "-*")
	if all := slices.Concat(left(t, n), groups(n), data); len(all) != 0 {
		t.Errorf("%v are left", all)
	}
}

// groups lists the cgroups of a lab's nodes, in version 2 or 1.
func groups(name string) []string {
	v2, _ := filepath.Glob("/sys/fs/cgroup/anode-lab-" + name + "-n*")
	v1, _ := filepath.Glob("/sys/fs/cgroup/*/anode-lab-" + name + "-n*")
	return append(v2, v1...)
}

func awaitGroups(t *testing.T, name string) {
	for until := time.Now().Add(3 * time.Minute); len(groups(name)) < 4; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(until) {
			t.Errorf("the nodes have these control groups: %v", groups(name))
			return
		}
	}
}
