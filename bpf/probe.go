//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// Probe loads the programs and unloads them, and returns why they cannot be loaded, or nil.
func Probe() error {
	k, err := Load(Options{LogSlots: 1})
	if err != nil {
		return err
	}
	return k.Close()
}

// verifierLines is how many of the verifier's last lines an error shows.
const verifierLines = 4

// explain adds to an error of the kernel what the user can do about it.
func explain(err error) error {
	if refusal := (*ebpf.VerifierError)(nil); errors.As(err, &refusal) && len(refusal.Log) > 1 {
		last := refusal.Log[max(len(refusal.Log)-verifierLines, 0):]
		err = fmt.Errorf("%w; the verifier's last lines: %s", err, strings.Join(last, " | "))
	}
	switch {
	case errors.Is(err, unix.EPERM):
		if lacking := lackingCapabilities(); lacking != "" {
			return fmt.Errorf("%w: run as root, or with %s: %w", ErrPermission, lacking, err)
		}
		return fmt.Errorf("%w, though no capability is missing; seccomp, lockdown or the container runtime forbids it: %w", ErrPermission, err)
	case errors.Is(err, unix.ENOSYS):
		return fmt.Errorf("%w: the kernel, a sandbox or an emulator lacks the system call bpf: %w", ErrUnsupported, err)
	case errors.Is(err, ebpf.ErrNotSupported), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.EINVAL):
		return fmt.Errorf("%w: Linux %s%s%s: %w", ErrUnsupported, release(), typeInformation(), tooOld(release()), err)
	case errors.Is(err, unix.EBUSY), errors.Is(err, unix.EEXIST):
		return fmt.Errorf("bpf: another program is attached already: %w", err)
	}
	return fmt.Errorf("bpf: %w", err)
}

// needed are the capabilities that the programs need. CAP_SYS_ADMIN includes all but CAP_NET_ADMIN.
var needed = []struct {
	name string
	bit  int
}{{"CAP_BPF", unix.CAP_BPF}, {"CAP_PERFMON", unix.CAP_PERFMON}, {"CAP_NET_ADMIN", unix.CAP_NET_ADMIN}}

// lackingCapabilities returns the names of the missing capabilities, separated by commas.
func lackingCapabilities() string {
	has, err := capabilities()
	if err != nil {
		return ""
	}
	var lacking []string
	for _, c := range needed {
		admin := c.bit != unix.CAP_NET_ADMIN && has>>unix.CAP_SYS_ADMIN&1 == 1
		if has>>c.bit&1 == 0 && !admin {
			lacking = append(lacking, c.name)
		}
	}
	return strings.Join(lacking, ", ")
}

// capabilities returns the effective capabilities of this thread.
func capabilities() (uint64, error) {
	var halves [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &halves[0])
	return uint64(halves[1].Effective)<<32 | uint64(halves[0].Effective), err
}

func release() string {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return "of an unknown release"
	}
	return unix.ByteSliceToString(u.Release[:])
}

// tooOld returns a remark if a release is older than the programs need.
func tooOld(release string) string {
	var major, minor int
	if n, _ := fmt.Sscanf(release, "%d.%d", &major, &minor); n == 2 && (major < 6 || major == 6 && minor < 1) {
		return ", and the programs need 6.1"
	}
	return ""
}

// typeInformation returns a remark if the kernel was built without BTF.
func typeInformation() string {
	if _, err := os.Stat("/sys/kernel/btf/vmlinux"); err != nil {
		return ", built without BTF"
	}
	return ""
}
