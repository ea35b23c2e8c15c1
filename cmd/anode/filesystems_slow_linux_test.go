package main_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// inNamespaces runs bash as process 1 of a host with its own mounts and network, in an empty
// directory. It returns the output and the exit code.
func inNamespaces(t *testing.T, args ...string) (out string, exit int) {
	t.Helper()
	if os.Geteuid() != 0 && os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("namespaces need root")
	}
	unshare := []string{"--pid", "--mount", "--net", "--fork", "--kill-child", "--mount-proc", "bash"}
	cmd := exec.CommandContext(t.Context(), "unshare", append(unshare, args...)...)
	cmd.Dir, cmd.SysProcAttr = t.TempDir(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(output), cmd.ProcessState.ExitCode()
}

// A node starts on each kind of storage, and a power loss takes no acknowledged write.
func TestSlowPowerLossOnFileSystems(t *testing.T) {
	script, err := filepath.Abs("testdata/filesystems.sh")
	succeeds(t, err)
	for _, storage := range []struct {
		name string
		// driver is its name in /proc/filesystems, and tool a program that it needs.
		driver, tool string
		oneRequest   bool
	}{
		{"ext4", "ext4", "mkfs.ext4", true},
		{"xfs", "xfs", "mkfs.xfs", true},
		{"btrfs", "btrfs", "mkfs.btrfs", false},
		{"large_sectors", "xfs", "mkfs.xfs", false},
		{"overlay", "overlay", "mkfs.ext4", false},
		{"fuse_overlayfs", "fuse", "fuse-overlayfs", false},
		{"mergerfs", "fuse", "mergerfs", false},
		{"two_disks", "ext4", "mkfs.ext4", true},
	} {
		t.Run(storage.name, func(t *testing.T) {
			t.Parallel()
			needTools(t, "xfs_io", storage.tool)
			out, exit := inNamespaces(t, script, binary, storage.name)
			switch {
			case exit != 0 && !kernelHas(t, storage.driver):
				t.Skipf("the kernel lacks %s", storage.driver)
			case exit != 0 && strings.Contains(out, "has no such sectors"):
				t.Skip(out)
			case exit != 0:
				t.Errorf("exit code %d:\n%s", exit, out)
			case strings.Contains(out, "a write takes one request") != storage.oneRequest:
				t.Errorf("one request for a write: want %v:\n%s", storage.oneRequest, out)
			}
		})
	}
}

// kernelHas reports whether the driver of a file system is loaded. A mount loads it.
func kernelHas(t *testing.T, driver string) bool {
	t.Helper()
	drivers, err := os.ReadFile("/proc/filesystems")
	succeeds(t, err)
	return strings.Contains(string(drivers), "\t"+driver+"\n")
}

func needTools(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		_, err := exec.LookPath(tool)
		if err != nil && os.Getenv("CI") == "" {
			t.Skip(err)
		}
		succeeds(t, err)
	}
}

// A node refuses storage in memory, however that is hidden. Each script mounts it at ./data, or
// below that.
func TestSlowHiddenMemoryIsRefused(t *testing.T) {
	const (
		prepare = `ip link set lo up; mkdir data lower "$1"; mount -t tmpfs -o size=77m tmpfs "$1"; mkdir "$1"/{upper,work}; `
		layers  = ` -o "lowerdir=$PWD/lower,upperdir=$PWD/$1/upper,workdir=$PWD/$1/work" `
		overlay = "mount -t overlay" + layers + "overlay data"
		serve   = `; timeout 60 "$0" serve --data-dir data --offload off`
	)
	for name, c := range map[string]struct{ memory, mount, want string }{
		"a space":         {"in memory", overlay, "an overlay on a tmpfs"},
		"an equals sign":  {"in=memory", overlay, "an overlay on a tmpfs"},
		"a relative path": {"memory", `(cd memory; mount -t overlay -o lowerdir=../lower,upperdir=upper,workdir=work overlay ../data)`, "an overlay on a tmpfs"},
		"FUSE":            {"memory", "fuse-overlayfs" + layers + "data", "a FUSE file system on a tmpfs"},
		"the node log":    {"memory", "mkdir data/nodelog; mount --bind memory data/nodelog", "nodelog is on a tmpfs"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			needTools(t, "fuse-overlayfs")
			if out, _ := inNamespaces(t, "-ec", prepare+c.mount+serve, binary, c.memory); !strings.Contains(out, c.want) {
				t.Errorf("%q is missing:\n%s", c.want, out)
			}
		})
	}
}
