package fsync

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// MkdirAll is [os.MkdirAll] for a private directory. It returns when the names of all new
// directories are on stable storage. Otherwise a power loss can take a new directory, with all the
// synced files in it.
func MkdirAll(path string) error { return mkdirAll(path, Dir) }

func mkdirAll(path string, sync func(dir string) error) error {
	var parents []string
	for at := filepath.Clean(path); at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Stat(at); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, filepath.Dir(at))
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for _, parent := range parents {
		// A directory that may be written but not read cannot be synced.
		if err := sync(parent); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}
