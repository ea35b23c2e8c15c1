package main_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

// testLimit is the memory of a node that is filled.
const testLimit = 200 << 20

// A client writes as much as it can. It gets the error that the node is full, and the system does
// not end the node for its memory. The node takes its limit from its file, or from the cgroup that
// a container or a systemd unit gives it.
func TestAClientCannotFillANodeToDeath(t *testing.T) {
	t.Run("memory-limit", func(t *testing.T) { fillNode(t, "memory-limit: 200MiB\n", binary) })
	t.Run("control group", func(t *testing.T) {
		fillNode(t, "", "/bin/sh", "-c", `echo $$ > "$0"/cgroup.procs && exec "$@"`, limitedGroup(t, testLimit), binary)
	})
}

// fillNode starts a node by a command, and writes until a write is refused.
func fillNode(t *testing.T, more string, command ...string) {
	host, dir := loopback(), t.TempDir()
	path := filepath.Join(dir, "anode.yaml")
	file := fmt.Sprintf("cluster: 1\nnode: a\nadmin: off\noffload: off\ndata-dir: %s/data\nreplicas: 1\nnodes:\n- {name: a, host: %s, port: 7000}\n%s", dir, host, more)
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), command[0], append(command[1:], "serve", "--config", path)...)
	node := spawn(t, cmd, 0)
	defer func() { _ = node.End(os.Kill) }()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	db, err := client.Open(ctx, client.Config{Servers: []string{host + ":7000"}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	value, n := make([]byte, 100_000), 0
	for ; err == nil && n < testLimit/len(value); n++ {
		err = db.Put(ctx, fmt.Sprint("k", n), value)
	}
	if !errors.Is(err, client.ErrOverloaded) || !strings.Contains(err.Error(), "out of memory") || !strings.Contains(err.Error(), "memory-limit") {
		t.Fatalf("after %d values: %v", n, err)
	}
	if got, err := db.Get(ctx, "k0"); err != nil || len(got) != len(value) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	var most int
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
	if _, after, ok := strings.Cut(string(status), "VmHWM:"); ok {
		_, _ = fmt.Sscan(after, &most)
	}
	if most <<= 10; most < n*len(value) || most > testLimit {
		t.Errorf("the process took up to %d MB", most/1e6)
	}
}

// limitedGroup makes a cgroup with a limit of its memory. It skips the test if the process may not
// make one, or if the system does not limit memory there.
func limitedGroup(t *testing.T, limit int) string {
	limits := map[string]string{"/sys/fs/cgroup/memory": "memory.limit_in_bytes", "/sys/fs/cgroup": "memory.max"}
	for parent, name := range limits {
		group := filepath.Join(parent, fmt.Sprint("anode-test-", os.Getpid(), "-", rand.Uint32()))
		if os.Mkdir(group, 0o755) != nil {
			continue
		}
		t.Cleanup(func() {
			// The kernel has to see that its process is gone.
			for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
				if err := syscall.Rmdir(group); err == nil || errors.Is(err, syscall.ENOENT) {
					return
				}
			}
			t.Errorf("%s is left", group)
		})
		file := filepath.Join(group, name)
		if _, err := os.Stat(file); err != nil {
			continue
		}
		if err := os.WriteFile(file, fmt.Append(nil, limit), 0); err != nil {
			t.Fatal(err)
		}
		return group
	}
	t.Skip("no control group with a memory limit can be made here: that takes root")
	return ""
}
