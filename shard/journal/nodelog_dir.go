package journal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/anodekv/anode/internal/fsync"
)

// NodeLogDir returns the directory of the node log. An operator may put it on another disk, with a
// mount or a symbolic link.
func NodeLogDir(dataDir string) string { return filepath.Join(dataDir, nodeLogName) }

// removeNodeLog removes the files of a node log, and their directory if it can.
func removeNodeLog(dataDir string) error {
	dir := NodeLogDir(dataDir)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if strings.HasPrefix(name, segmentPrefix) || name == manifestName || strings.HasSuffix(name, unfinished) {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	if removeEmptyDir(dir) {
		return nil
	}
	return fsync.Dir(dir) // no power loss may mix the old files with those of the next log
}

// removeEmptyDir reports whether it has removed a directory. It leaves a mount point, a symbolic
// link, and a directory with anything in it.
func removeEmptyDir(dir string) bool { return syscall.Rmdir(dir) == nil }
