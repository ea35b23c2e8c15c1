package opendir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// ErrRemoved says that a directory exists no longer.
var ErrRemoved = errors.New("was removed")

// MovedError says that a directory can still be used, but not by its path. The text tells where it
// is, and how to get it back.
type MovedError string

func (e MovedError) Error() string { return string(e) }

func moved(format string, args ...any) error { return MovedError(fmt.Sprintf(format, args...)) }

// Check returns nil if the directory is still at its path. Otherwise the error is [ErrRemoved] or a
// [MovedError].
func (d *Dir) Check() error {
	h := d.now.Load()
	there, err := os.Stat(d.reachable())
	if err == nil && os.SameFile(there, h.info) {
		return nil
	}
	place := h.where()
	if h.removed(place) {
		return fmt.Errorf("%s %w", d.path, ErrRemoved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return moved("%s cannot be reached (%v): repair that", d.path, err)
	}
	resolved, _ := filepath.EvalSymlinks(d.path)
	switch {
	case place == "":
		return moved("%s was moved, unmounted or mounted over: put it back", d.path)
	case h.isAt(place) && place == h.place:
		return moved("%s leads to %s no longer: restore the symbolic link", d.path, place)
	case h.isAt(place):
		return moved("%s was renamed to %s: move it back", d.path, place)
	case place == h.place && (resolved == place || err != nil):
		return moved("%s is hidden by a file system that was mounted over it: unmount that", d.path)
	}
	return moved("the file system of %s was unmounted: mount it again", d.path)
}

// where returns the present path of the directory, or "" if the system does not tell. The path of a
// directory in an unmounted file system begins at the root of that.
func (h *handle) where() string {
	place, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", h.file.Fd()))
	return place
}

func (h *handle) isAt(path string) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, h.info)
}

func (h *handle) removed(place string) bool {
	info, err := h.file.Stat()
	if err != nil {
		return errors.Is(err, syscall.ESTALE) || errors.Is(err, fs.ErrNotExist)
	}
	// An overlay counts a link even then.
	return info.Sys().(*syscall.Stat_t).Nlink == 0 || strings.HasSuffix(place, " (deleted)")
}

// Recreate makes a directory again that was removed, or takes an empty one that is in its place. It
// leaves one with files alone, because they can be the only copy of something. It creates
// missing parents only if asked to.
func (d *Dir) Recreate(parents bool) error {
	path := d.reachable()
	if _, err := os.Stat(filepath.Dir(path)); err != nil && !parents {
		return err
	}
	if _, err := os.Stat(path); err != nil && !d.sameDevice(path) {
		return fmt.Errorf("the file system of %s is gone: mount it again, or create the directory", d.path)
	}
	h, err := d.openHandle(path)
	if err != nil {
		return err
	}
	names, err := h.file.Readdirnames(-1)
	if err == nil && slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" }) {
		err = errors.New("another directory is in its place, which is not empty: move that away")
	}
	if err != nil {
		h.close()
		return err
	}
	d.now.Swap(h).close()
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.known)
	return nil
}

// sameDevice reports whether a new directory would be on the file system of the old one.
func (d *Dir) sameDevice(path string) bool {
	device := d.now.Load().info.Sys().(*syscall.Stat_t).Dev
	for at := path; at != filepath.Dir(at); {
		at = filepath.Dir(at)
		if info, err := os.Stat(at); err == nil {
			return info.Sys().(*syscall.Stat_t).Dev == device
		}
	}
	return false
}

// CheckFile returns an error if a file is missing. It also does if the file was replaced or has
// become shorter since it was renamed or checked. A disk that fails is no such error, because
// writes report that.
func (d *Dir) CheckFile(name string) error {
	now, err := d.now.Load().root.Lstat(name)
	path := filepath.Join(d.path, name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s was removed", path)
	}
	if err != nil {
		return nil //nolint:nilerr // nothing is known about the file
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch before, known := d.known[name]; {
	case known && !os.SameFile(before, now):
		return fmt.Errorf("%s was replaced", path)
	case known && now.Size() < before.Size():
		return fmt.Errorf("%s was truncated", path)
	}
	d.known[name] = now
	return nil
}

// Forget makes the next check accept any file with a name. Call it after replacing the file.
func (d *Dir) Forget(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.known, name)
}
