package opendir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func mount(t *testing.T, path string) {
	t.Helper()
	err := unix.Mount("tmpfs", path, "tmpfs", 0, "size=64k")
	if errors.Is(err, unix.EPERM) && os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("only root can mount")
	}
	must(t, err)
	t.Cleanup(func() { _ = unix.Unmount(path, unix.MNT_DETACH) })
}

// The directory is a mount point, or below one.
func TestSlowMounts(t *testing.T) {
	for _, below := range []string{"", "data"} {
		top := t.TempDir()
		mount(t, top)
		d := opened(t, filepath.Join(top, below))
		mount(t, top)
		wantMoved(t, d, "mounted over it")
		must(t, unix.Unmount(top, 0), d.Check(), unix.Unmount(top, unix.MNT_DETACH))
		wantMoved(t, d, "was unmounted")
	}
}

// Nothing is created on the disk that has the mount point.
func TestSlowARemovedDirectoryStaysOnItsDisk(t *testing.T) {
	top := t.TempDir()
	mount(t, top)
	d := opened(t, filepath.Join(top, "data"))
	must(t, os.Remove(d.Path()), unix.Unmount(top, unix.MNT_DETACH))
	if !errors.Is(d.Check(), ErrRemoved) || d.Recreate(true) == nil {
		t.Error("the directory was created on another disk")
	}
}
