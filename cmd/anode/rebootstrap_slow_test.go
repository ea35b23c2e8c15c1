//go:build linux

package main_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A backup that follows a node ends when the cluster is bootstrapped again, and has only the data
// of the earlier one.
func TestSlowABackupEndsWithItsBootstrap(t *testing.T) {
	t.Parallel()
	config, addr := oneNode(t)
	into := filepath.Join(t.TempDir(), "backup")
	// begin starts the node and writes keys. The result stops it, and empties its data directory.
	begin := func(keys ...string) (end func()) {
		node := serve(t, config)
		for _, key := range keys {
			if _, errs, exit := run(t, "put", "--servers", addr, key, "v"); exit != 0 {
				t.Fatal(errs)
			}
		}
		return func() {
			if err := node.End(syscall.SIGTERM); err != nil {
				t.Error(err)
			}
			if err := os.RemoveAll(filepath.Join(filepath.Dir(config), "data")); err != nil {
				t.Error(err)
			}
		}
	}
	end := begin("old")
	follower, said := exec.CommandContext(within(t, 2*patience), binary, "backup", "--config", config, "--follow", into), &bytes.Buffer{}
	follower.Stderr = said
	if err := follower.Start(); err != nil {
		t.Fatal(err)
	}
	hasOneKey := func() bool {
		out, _, _ := run(t, "restore", "--check", into, "-o", "json")
		return strings.Contains(out, `"keys":1,`)
	}
	await(t, "the backup has the key", hasOneKey)
	end()
	defer begin("new", "newer")()
	if err := follower.Wait(); follower.ProcessState.ExitCode() != 1 || !strings.Contains(said.String(), "the cluster was founded again") {
		t.Errorf("%v: %s", err, said)
	}
	if !hasOneKey() {
		t.Error("the backup has changed")
	}
}
