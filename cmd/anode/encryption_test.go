package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// awaitMode waits until a node is ready, and checks its mode of encryption.
func (p *processes) awaitMode(i int, want string) {
	p.t.Helper()
	await(p.t, "the node is ready", func() bool { _, _, exit := run(p.t, "health", "--admin", p.admin(i)); return exit == 0 })
	if out, _, _ := run(p.t, "status", "--admin", p.admin(i), "-o", "json"); !strings.Contains(out, `"encryption":"`+want+`"`) {
		p.t.Errorf("node %d does not have encryption: %s: %.300s", i, want, out)
	}
}

// No file has a line for encryption.
func TestModesOfNodesWithoutTheSetting(t *testing.T) {
	t.Parallel()
	p := newProcesses(t)
	p.configure("offload: off")
	dataDir := func(i int) string { return filepath.Join(p.dir, fmt.Sprint(i)) }
	p.start()
	for i := range p.nodes {
		p.awaitMode(i, "required")
		if kept, err := os.ReadFile(filepath.Join(dataDir(i), "encryption")); string(kept) != "required\n" {
			t.Errorf("node %d of a new cluster has kept %q: %v", i, kept, err)
		}
	}
	if _, errs, exit := run(t, slices.Concat([]string{"put", "k", "v"}, p.reach())...); exit != 0 {
		t.Fatal(errs)
	}

	// The directories are now like those of a version that had off without the line. The third node
	// gets a new disk, and starts while the others are down.
	for i, n := range p.nodes {
		succeeds(t, n.End(syscall.SIGTERM))
		succeeds(t, os.Remove(filepath.Join(dataDir(i), "encryption")))
	}
	succeeds(t, os.RemoveAll(dataDir(2)))
	for i := range slices.Backward(p.nodes[:]) {
		p.nodes[i] = serve(t, filepath.Join(p.dir, fmt.Sprintf("%d.yaml", i)))
	}
	for i := range p.nodes {
		p.awaitMode(i, "on")
	}
	if out, errs, _ := run(t, append([]string{"status"}, p.reach()...)...); !strings.Contains(out, "write `encryption: required` on all nodes") {
		t.Errorf("the status does not name the last step: %s%s", out, errs)
	}
	if out, errs, _ := run(t, slices.Concat([]string{"get", "k"}, p.reach())...); strings.TrimSpace(out) != "v" {
		t.Errorf("got %q: %s", out, errs)
	}
	if err := p.nodes[2].End(syscall.SIGTERM); err != nil || strings.Contains(p.nodes[2].Log(), "has failed") {
		t.Errorf("the node on the new disk: %v\n%s", err, p.nodes[2].Log())
	}
}

// The address is one for documentation, which no machine has. So the node never opens a port.
func TestANodeWithoutKeysStaysOnLoopback(t *testing.T) {
	t.Parallel()
	node := []string{"serve", "--address", "192.0.2.1:7000", "--admin", "off", "--offload", "off", "--data-dir", t.TempDir()}
	if _, errs, exit := run(t, node...); exit != 1 || !strings.Contains(errs, "has no keys") || !strings.Contains(errs, "write 'encryption: off'") {
		t.Errorf("exit code %d: %s", exit, errs)
	}
	if _, errs, _ := run(t, append(node, "--encryption", "off")...); !strings.Contains(errs, "assign requested address") {
		t.Errorf("with encryption off, the node does not try its address: %s", errs)
	}
}
