package fsync

import (
	"os"

	"golang.org/x/sys/unix"
)

// Data returns when the content and the size of a file are on stable storage.
func Data(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); err != unix.EINTR {
			return os.NewSyscallError("fdatasync "+f.Name(), err)
		}
	}
}

// onFUSE reports whether a file is on FUSE or virtiofs, or may be.
func onFUSE(f *os.File) bool {
	var s unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &s) != nil || s.Type == unix.FUSE_SUPER_MAGIC
}
