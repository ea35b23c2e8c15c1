//go:build linux

package main_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A node that joins takes encryption and durability from the cluster. Both nodes then restart
// without any of these settings, and are as safe as before.
func TestSlowSettingsThatAreLeftOutAreKept(t *testing.T) {
	t.Parallel()
	p := newProcesses(t)
	keys := "key-file: " + filepath.Join(p.dir, "keys") + "\n"
	start := func(i int, lines string) {
		file := fmt.Sprintf("node: n%d\nadmin: %s\ndata-dir: %s/%[1]d\noffload: off\n", i, p.admin(i), p.dir)
		p.write("node.yaml", file+lines)
		p.nodes[i] = serve(t, filepath.Join(p.dir, "node.yaml"))
	}
	promises := func(i int) {
		t.Helper()
		await(t, "the node is ready", func() bool { _, _, exit := run(t, "health", "--admin", p.admin(i)); return exit == 0 })
		out, _, _ := run(t, "status", "--admin", p.admin(i), "-o", "json")
		if !strings.Contains(out, `"encryption":"required"`) || !strings.Contains(out, `"durability":"sync"`) {
			t.Errorf("node %d: %s", i, out)
		}
	}
	bootstrapNode := fmt.Sprintf("cluster: 1\nreplicas: 1\nnodes: [{name: n0, host: %s, port: 7000}]\n", p.host)
	start(0, bootstrapNode+keys+"encryption: required\ndurability: sync\n")
	joiner := fmt.Sprintf("join: %s:7000\naddress: %[1]s:7100\n", p.host)
	start(1, joiner+keys)
	promises(1)

	kept := filepath.Join(p.dir, "1", "setting-key-file")
	if err := os.Remove(kept); err != nil {
		t.Fatal(err)
	}
	await(t, "the node writes the file again", func() bool { _, err := os.Stat(kept); return err == nil })
	for i, lines := range []string{bootstrapNode, joiner} {
		if err := p.nodes[i].End(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		start(i, lines)
		promises(i)
	}
	if _, errs, exit := run(t, "backup", "--data-dir", filepath.Join(p.dir, "0"), t.TempDir()); exit != 0 || strings.Contains(errs, "does not answer") {
		t.Errorf("a backup by the data directory alone: exit code %d, %s", exit, errs)
	}
}
