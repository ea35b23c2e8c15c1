package fsync

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
)

// File is a file that is only replaced as a whole. Readers find the old content or the new one,
// also after a crash or a power loss. The new one is written under a name that ends with ".new".
type File struct {
	Path string
	// In, if set, is the directory to which Path is relative.
	In Directory
	// Shared: all users may read the file, and several processes may replace it at the same time.
	Shared bool
	// Unsynced: nothing waits for the disk, so a power loss can leave any content.
	Unsynced bool
}

// Directory is an open directory. Rename returns when the new name is on stable storage.
type Directory interface {
	OpenFile(name string, flag int) (*os.File, error)
	Rename(from, to string) error
	Remove(name string) error
}

// Replace gives the file a new content.
func (f File) Replace(content []byte) error {
	return f.ReplaceWith(func(out *os.File) error {
		_, err := out.Write(content)
		return err
	})
}

// ReplaceWith is [File.Replace] with a function that writes the content.
func (f File) ReplaceWith(write func(*os.File) error) error {
	dir, temp := f.In, f.Path+".new"
	if dir == nil {
		dir = byPath{f.Unsynced}
	}
	if f.Shared {
		temp = f.Path + "-" + rand.Text() + ".new"
	}
	out, err := dir.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if err = write(out); err == nil && f.Shared {
		err = out.Chmod(0o644)
	}
	if err == nil && !f.Unsynced {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err == nil {
		err = dir.Rename(temp, f.Path)
	}
	if err != nil {
		_ = dir.Remove(temp) // it only takes space
	}
	return err
}

// byPath is the working directory.
type byPath struct{ unsynced bool }

func (byPath) OpenFile(path string, flag int) (*os.File, error) {
	return os.OpenFile(path, flag, 0o600)
}

func (byPath) Remove(path string) error { return os.Remove(path) }

func (d byPath) Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil || d.unsynced {
		return err
	}
	dir, err := os.Open(filepath.Dir(to))
	if err != nil {
		return err
	}
	defer dir.Close()
	return Name(dir, filepath.Base(to))
}
