// Package opendir keeps a directory open, and notices what others do to it.
//
// A process that writes to open files does not notice that they were removed. One that opens files
// by their paths spreads them over two directories if the first one is renamed or unmounted. A
// [Dir] always means the same directory, and knows which files it should have.
package opendir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/fsync"
)

// ErrLocked says that another process has locked the directory.
var ErrLocked = errors.New("another process uses the directory")

// Dir is an open directory. Any goroutine may use it. Names of files are relative to it.
type Dir struct {
	path   string // absolute
	given  string // to Open
	locked bool
	now    atomic.Pointer[handle]

	mu    sync.Mutex // never held during a system call
	known map[string]fs.FileInfo
}

// handle is a directory, and what it was when it was opened.
type handle struct {
	root *os.Root
	file *os.File
	info fs.FileInfo
	// place is the path without symbolic links. It is empty if the system does not tell.
	place string
}

// Open opens a directory, and creates it if it is missing.
func Open(path string) (*Dir, error) { return open(path, false) }

// OpenLocked is Open for a directory that only one process may use. It fails with [ErrLocked].
func OpenLocked(path string) (*Dir, error) { return open(path, true) }

func open(given string, locked bool) (*Dir, error) {
	path, err := filepath.Abs(given)
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path, given: given, locked: locked, known: map[string]fs.FileInfo{}}
	h, err := d.openHandle(given)
	if err != nil {
		return nil, err
	}
	if !h.isAt(path) && h.isAt(h.place) { // Abs misreads ".." behind a symbolic link
		d.path = h.place
	}
	d.now.Store(h)
	return d, nil
}

// reachable returns the path for system calls. The absolute one outlasts the working directory, but
// it is of no use if the process may not search a directory above that.
func (d *Dir) reachable() string {
	if _, err := os.Stat(d.path); errors.Is(err, fs.ErrPermission) {
		return d.given
	}
	return d.path
}

func (d *Dir) openHandle(path string) (h *handle, err error) {
	if err := fsync.MkdirAll(path); err != nil {
		return nil, err
	}
	h = &handle{}
	if h.root, err = os.OpenRoot(path); err != nil {
		return nil, err
	}
	if h.file, err = h.root.Open("."); err == nil {
		h.info, err = h.file.Stat()
	}
	// Some network file systems have no locks for directories. There nothing prevents a second
	// process.
	if err == nil && d.locked &&
		errors.Is(unix.Flock(int(h.file.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		err = ErrLocked
	}
	if err != nil {
		h.close()
		return nil, err
	}
	h.place = h.where()
	return h, nil
}

func (h *handle) close() {
	_ = h.root.Close()
	_ = h.file.Close()
}

// Close closes and unlocks the directory.
func (d *Dir) Close() { d.now.Load().close() }

// Path returns the absolute path at which the directory was opened.
func (d *Dir) Path() string { return d.path }

// OpenFile opens a private file.
func (d *Dir) OpenFile(name string, flag int) (*os.File, error) {
	f, err := d.now.Load().root.OpenFile(name, flag, 0o600)
	return f, d.named(err)
}

// Rename returns when the new name is on stable storage.
func (d *Dir) Rename(from, to string) error {
	h := d.now.Load()
	if err := h.root.Rename(from, to); err != nil {
		return d.named(err)
	}
	d.Forget(from)
	d.Forget(to)
	_ = d.CheckFile(to) // the next check tells what is wrong
	return fsync.Name(h.file, to)
}

// Remove removes a file.
func (d *Dir) Remove(name string) error {
	d.Forget(name)
	return d.named(d.now.Load().root.Remove(name))
}

// KeepLink makes a symbolic link, unless it is there. It reports whether it was not.
func (d *Dir) KeepLink(target, name string) (missing bool, err error) {
	root := d.now.Load().root
	if now, err := root.Readlink(name); err == nil && now == target {
		return false, nil
	}
	_ = root.Remove(name)
	return true, d.named(root.Symlink(target, name))
}

// named adds the directory to an error, which has only the name of a file.
func (d *Dir) named(err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", d.path, err)
	}
	return nil
}
