package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestTheDefaultDurabilityIsSync(t *testing.T) {
	t.Parallel()
	path, _ := oneNode(t)
	serve(t, path)
	await(t, "the status shows sync", func() bool {
		out, _, _ := run(t, "status", "--config", path, "-o", "json")
		return strings.Contains(out, `"durability":"sync"`)
	})
}

// A node refuses a data directory in memory, and runs there after the hint was followed. Without
// the line it refuses the directory again.
func TestADataDirectoryInMemory(t *testing.T) {
	t.Parallel()
	path, _ := oneNode(t)
	shared, err := os.MkdirTemp("/dev/shm", "data")
	succeeds(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(shared) })
	dir := filepath.Join(shared, "a")
	file, err := os.ReadFile(path)
	succeeds(t, err)
	without := strings.Replace(string(file), filepath.Join(filepath.Dir(path), "data"), dir, 1) + "offload: off\n"
	problem := "data-dir " + dir + " is on a tmpfs"

	refused := func() {
		t.Helper()
		succeeds(t, os.WriteFile(path, []byte(without), 0o600))
		if _, errs, exit := run(t, "serve", "--config", path); exit != 1 || !strings.Contains(errs, problem) || !strings.Contains(errs, "write durability: sync") {
			t.Fatalf("serve: exit code %d: %s", exit, errs)
		}
		if _, errs, _ := run(t, "config", "check", path); !strings.Contains(errs, problem) {
			t.Errorf("config check: %s", errs)
		}
		if out, _, exit := run(t, "doctor", "--config", path); exit == 0 || !strings.Contains(out, "it is on a tmpfs") {
			t.Errorf("doctor: exit code %d: %s", exit, out)
		}
	}
	refused()
	if _, err := os.Stat(dir); err == nil {
		t.Error("the refused node has created its data directory")
	}
	succeeds(t, os.WriteFile(path, []byte(without+"durability: sync\n"), 0o600))
	node := serve(t, path)
	succeeds(t, node.End(syscall.SIGTERM))
	if !strings.Contains(node.Log(), problem) {
		t.Errorf("the node does not warn:\n%s", node.Log())
	}
	refused()
}
