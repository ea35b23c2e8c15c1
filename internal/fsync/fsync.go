// Package fsync makes changes of files and directories durable, and replaces files atomically.
package fsync

import (
	"os"

	"golang.org/x/sys/unix"
)

// Dir returns when the names in a directory are on stable storage. A sync of a file does not cover
// its name: without this, a power loss can undo a rename, a link or a removal.
func Dir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// Name returns when the new name of a file in a directory is on stable storage.
//
// Some FUSE daemons, such as mergerfs, sync only files, and the kernel then reports success for a
// directory. So on FUSE the file is synced, too. For ext4 and XFS below it, that covers the rename.
func Name(dir *os.File, name string) error {
	if err := dir.Sync(); err != nil || !onFUSE(dir) {
		return err
	}
	fd, err := unix.Openat(int(dir.Fd()), name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: name, Err: err}
	}
	f := os.NewFile(uintptr(fd), name)
	defer f.Close()
	return f.Sync()
}
