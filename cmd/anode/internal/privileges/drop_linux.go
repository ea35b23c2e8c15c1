package privileges

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/fsync"
)

// runAsVariable names the environment variable with the user and group of the node, such as
// 7000:7000. The container image sets it.
const runAsVariable = "ANODE_RUN_AS"

// offloadCapabilities are the capabilities that a node keeps if it has them. Older kernels and
// container runtimes have CAP_SYS_ADMIN instead of CAP_BPF and CAP_PERFMON.
var offloadCapabilities = []int{unix.CAP_NET_ADMIN, unix.CAP_BPF, unix.CAP_PERFMON}

// Drop changes the process from root to the user in [runAsVariable]. Call it after reading the
// configuration and the keys. It first changes the owner of the data directory, because a new
// volume belongs to root, and of the BPF directory, unless that is empty. Other users than root
// often cannot enter the directories above it, so Drop returns another path to it.
func Drop(dataDir, bpfDir string) (newBPFDir string, err error) {
	who := os.Getenv(runAsVariable)
	if who == "" || os.Geteuid() != 0 {
		return bpfDir, nil
	}
	var uid, gid int
	if n, err := fmt.Sscanf(who, "%d:%d", &uid, &gid); n != 2 || err != nil || uid <= 0 || gid <= 0 {
		return "", fmt.Errorf("%s is %q: must be the numbers of a user and a group, such as 7000:7000", runAsVariable, who)
	}
	if err := chown(dataDir, uid, gid); err != nil {
		return "", fmt.Errorf("change the owner of the data directory to %s: %w\nHint: the container needs the capability CHOWN", who, err)
	}
	if bpfDir != "" {
		bpfDir = hold(bpfDir, uid, gid)
	}
	if err := changeUser(uid, gid); errors.Is(err, syscall.ENOTSUP) {
		return "", fmt.Errorf("%s needs a binary that was built with CGO_ENABLED=0", runAsVariable)
	} else if err != nil {
		return "", fmt.Errorf("change to user %s: %w\nHint: the container needs the capabilities SETUID and SETGID", who, err)
	}
	return bpfDir, nil
}

// hold gives a directory to a user, and keeps it open. It returns a path that needs no permissions
// for the directories above. If that fails, the node works without the directory, and says why.
func hold(dir string, uid, gid int) string {
	if os.MkdirAll(dir, 0o700) != nil || os.Chown(dir, uid, gid) != nil {
		return dir // what is in it belongs to nodes of the same user, which may be changing it
	}
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return dir
	}
	return fmt.Sprintf("/proc/self/fd/%d", fd)
}

func chown(dir string, uid, gid int) error {
	if err := fsync.MkdirAll(dir); err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, uid, gid))
	})
}

// changeUser changes the user of all threads, and keeps only the capabilities for offloads.
func changeUser(uid, gid int) error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var has, keeps [2]unix.CapUserData
	if err := unix.Capget(&header, &has[0]); err != nil {
		return err
	}
	keep := func(capability int) bool {
		bit := has[capability/32].Permitted & (1 << (capability % 32))
		keeps[capability/32].Permitted |= bit
		keeps[capability/32].Effective |= bit
		return bit != 0
	}
	all := true
	for _, c := range offloadCapabilities {
		all = keep(c) && all
	}
	if !all {
		keep(unix.CAP_SYS_ADMIN)
	}
	if _, _, err := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_KEEPCAPS, 1, 0); err != 0 {
		return err
	}
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setresgid(gid, gid, gid), syscall.Setresuid(uid, uid, uid)); err != nil {
		return err
	}
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&keeps[0])), 0)
	if errno != 0 {
		return errno
	}
	// Otherwise some files of the process in /proc still belong to root.
	return unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0)
}
