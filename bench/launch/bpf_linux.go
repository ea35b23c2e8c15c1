package launch

import "golang.org/x/sys/unix"

// mountBPF mounts a new BPF file system on an existing directory.
func mountBPF(dir string) (unmount func(), err error) {
	if err := unix.Mount("bpf", dir, "bpf", 0, ""); err != nil {
		return nil, err
	}
	return func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }, nil
}
