package journal

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
)

// simDisk is the disk of a simulated node. Its files are real, so the product reads them as usual.
// It decides what becomes of each change, and what a power loss leaves.
type simDisk struct {
	t    testing.TB
	rand *rand.Rand
	// during is called while a write is in flight, or is nil.
	during func()
	// fails returns the error of a write to a path, or is nil.
	fails func(path string) error
	// left is the number of changes until the process ends in one, or 0. After that, dead is set,
	// and nothing changes any more.
	left int
	dead bool
	// unsynced has the blocks that can be read, and that a power loss may take. removed has the
	// files that it may bring back.
	unsynced []oldBlock
	removed  []removedFile
	opened   []*os.File
	writes   int
}

type oldBlock struct {
	file   *os.File
	offset int64
	data   []byte
}

type removedFile struct {
	path    string
	content []byte
}

var errDead = errors.New("the process has ended")

var traced = flag.Bool("steps", false, "log what simulated nodes do")

func (d *simDisk) trace(args ...any) {
	if *traced {
		d.t.Log(args...)
	}
}

func (d *simDisk) files() files { return &simFiles{disk: d} }

// ends reports whether the process ends in this change.
func (d *simDisk) ends() bool {
	d.left--
	d.dead = d.left == 0
	return d.dead
}

// cutPower takes some of what is not synced.
func (d *simDisk) cutPower() {
	d.trace("power loss")
	for _, b := range slices.Backward(d.unsynced) {
		if d.rand.IntN(2) == 0 {
			_, err := b.file.WriteAt(b.data, b.offset)
			succeed(d.t, err)
		}
	}
	for _, f := range d.removed {
		if _, err := os.Stat(f.path); err != nil && d.rand.IntN(2) == 0 {
			_ = os.WriteFile(f.path, f.content, 0o600) // its directory may be gone
		}
	}
	d.close()
}

func (d *simDisk) close() {
	for _, f := range d.opened {
		_ = f.Close()
	}
	d.unsynced, d.removed, d.opened = nil, nil, nil
}

// simFiles is one directory of a simDisk.
type simFiles struct {
	system
	disk *simDisk
}

func (s *simFiles) use(dir *opendir.Dir) { s.dir = dir }

func (s *simFiles) open(path string) (file, int64, error) {
	if s.disk.dead {
		return nil, 0, errDead
	}
	f, err := s.dir.OpenFile(filepath.Base(path), os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, 0, err
	}
	s.disk.opened = append(s.disk.opened, f)
	info, err := f.Stat()
	succeed(s.disk.t, err)
	if info.Sys().(*syscall.Stat_t).Nlink > 1 { // a backup has it
		succeed(s.disk.t, s.system.remove(path))
		return s.open(path)
	}
	// The new use of a file syncs it.
	s.disk.unsynced = slices.DeleteFunc(s.disk.unsynced, func(b oldBlock) bool {
		other, err := b.file.Stat()
		return err == nil && os.SameFile(info, other)
	})
	return &simFile{file: f, path: path, disk: s.disk}, info.Size(), nil
}

func (s *simFiles) rename(from, to string) error {
	d := s.disk
	if d.dead || d.ends() && d.rand.IntN(2) == 0 {
		return errDead
	}
	d.trace("rename", from, to)
	if err := s.system.rename(from, to); err != nil {
		return err
	}
	d.forgetRemoved(filepath.Dir(to))
	if d.dead {
		return errDead
	}
	return nil
}

func (s *simFiles) sync() error {
	if s.disk.dead {
		return errDead
	}
	s.disk.forgetRemoved(s.dir.Path())
	return nil
}

func (d *simDisk) forgetRemoved(dir string) {
	d.removed = slices.DeleteFunc(d.removed, func(f removedFile) bool { return filepath.Dir(f.path) == dir })
}

func (s *simFiles) remove(path string) error {
	if s.disk.dead || s.disk.ends() {
		return errDead
	}
	s.disk.trace("remove", path)
	if content, err := os.ReadFile(path); err == nil {
		s.disk.removed = append(s.disk.removed, removedFile{path, content})
	}
	return s.system.remove(path)
}

type simFile struct {
	file *os.File
	path string
	disk *simDisk
	// failed: a sync has failed. The system then reports later ones as done, and loses their data.
	failed bool
}

func (f *simFile) write(offset int64, parts ...[]byte) (err error) {
	d := f.disk
	if d.during != nil {
		d.during()
	}
	if d.dead {
		return errDead
	}
	d.writes++
	if d.ends() {
		err = errDead
	} else if d.fails != nil {
		err = d.fails(f.path)
	}
	d.trace("write", f.path, offset, totalLen(parts), err)
	if errors.Is(err, syscall.ENOSPC) {
		return err
	}
	data := slices.Concat(parts...)
	if offset%block != 0 || len(data)%block != 0 {
		panic(fmt.Sprintf("a write of %d bytes at %d", len(data), offset))
	}
	f.failed = f.failed || err != nil
	for at := offset; f.failed && at < offset+int64(len(data)); at += block {
		old := make([]byte, block)
		_, _ = f.file.ReadAt(old, at) // zeros behind the end
		d.unsynced = append(d.unsynced, oldBlock{f.file, at, old})
	}
	_, unwritten := f.file.WriteAt(data, offset)
	succeed(d.t, unwritten)
	return err
}

func (*simFile) extend(int64) bool { return false }

func (*simFile) close() {} // a power loss may still change it
