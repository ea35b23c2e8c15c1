package main_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A node that root starts in a container changes to another user, with all of its threads, and
// gives its volume to that user. The volume may be that of a node that ran as root.
func TestRootIsGivenUp(t *testing.T) {
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	static := filepath.Join(t.TempDir(), "anode")
	build := exec.Command("go", "build", "-o", static, ".")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	path, addr := oneNode(t)
	data := filepath.Join(filepath.Dir(path), "data")
	for dir := filepath.Dir(path); dir != "/"; dir = filepath.Dir(dir) {
		if dir != os.TempDir() {
			_ = os.Chmod(dir, 0o755) // the directories of a test are root's
		}
	}
	_ = serve(t, path).End(syscall.SIGTERM)

	defer func(was string) { binary = was }(binary)
	binary = static
	t.Setenv("ANODE_RUN_AS", "7000:7001")
	t.Setenv("ANODE_BPF_DIR", filepath.Join(mountBPF(t), "anode"))
	redis := loopback() + ":7379"
	t.Setenv("ANODE_REDIS", redis)
	node := serve(t, path)
	if status := statusOfProcess(redisPID(t, redis, "PING")); !strings.Contains(status, "Uid:\t7000\t7000\t7000\t7000\n") ||
		!strings.Contains(status, "CapPrm:\t0000000000000000\n") {
		t.Errorf("the Redis server has privileges:\n%s", status)
	}
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", node.Pid))
	if err != nil || len(threads) < 2 {
		t.Fatalf("%v, %v", threads, err)
	}
	for _, thread := range threads {
		status, err := os.ReadFile(thread)
		if err != nil {
			continue // it has ended
		}
		for _, want := range []string{"Uid:\t7000\t7000\t7000\t7000\n", "Gid:\t7001\t7001\t7001\t7001\n", "CapPrm:\t000000c000001000\n", "CapEff:\t000000c000001000\n"} {
			if !strings.Contains(string(status), want) {
				t.Errorf("%q is not in the status of a thread:\n%s", want, status)
			}
		}
	}
	for _, file := range []string{data, filepath.Join(data, "promise-0"), filepath.Join(data, "journal-0")} {
		var stat syscall.Stat_t
		if err := syscall.Stat(file, &stat); err != nil || stat.Uid != 7000 || stat.Gid != 7001 {
			t.Errorf("%s belongs to %d:%d, %v", file, stat.Uid, stat.Gid, err)
		}
	}
	status := ""
	for deadline := time.Now().Add(patience); !strings.Contains(status, "offloads attached") && time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		out, _ := exec.Command(binary, "status", "--admin", strings.Replace(addr, ":7000", ":7070", 1)).CombinedOutput()
		status = string(out)
	}
	if !strings.Contains(status, "offloads attached") || strings.Contains(status, "no acknowledgement") {
		t.Errorf("the kernel cannot store entries for the user:\n%s", status)
	}
}

// mountBPF mounts a BPF file system that only root can enter.
func mountBPF(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := syscall.Mount("bpf", dir, "bpf", 0, "mode=700"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}
