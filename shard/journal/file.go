package journal

import (
	"os"
	"path/filepath"
	"syscall"
	"unsafe"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/opendir"
)

// block is the unit of writes. Every write begins at a new block.
const block = 4096

// files is what the journal needs to write to a directory. Tests inject faults here.
type files interface {
	// use sets the directory. All paths are in it, wherever it is moved.
	use(*opendir.Dir)
	// open opens a file for writing, and creates it if it is missing. It returns the file's size. A
	// file that a backup has linked is replaced by a new one.
	open(path string) (file, int64, error)
	// rename returns when the new name is on stable storage.
	rename(from, to string) error
	remove(path string) error
	// sync returns when no power loss can bring a removed file back.
	sync() error
}

type file interface {
	// write writes the parts in a row, and returns when they are on stable storage. Their
	// addresses, their lengths and the offset are multiples of a block. No part is empty.
	write(offset int64, parts ...[]byte) error
	// extend tries to make the file at least so long, which makes writes up to there cheaper.
	extend(size int64) bool
	close()
}

// system is the real file system.
type system struct{ dir *opendir.Dir }

func (s *system) use(dir *opendir.Dir) { s.dir = dir }

type systemFile struct {
	*os.File
	size int64
	// oneRequest: the file system syncs a write that asks for it. Otherwise a sync follows.
	oneRequest bool
}

func (s *system) open(path string) (file, int64, error) {
	f, err := openDirect(s.dir, filepath.Base(path), os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		_ = f.Close()
		return nil, 0, err
	}
	if names := info.Sys().(*syscall.Stat_t).Nlink; names > 1 {
		_ = f.Close()
		if err := s.remove(path); err != nil {
			return nil, 0, err
		}
		return s.open(path)
	}
	return &systemFile{File: f, size: info.Size(), oneRequest: syncsInOneRequest(f)}, info.Size(), nil
}

func (s *system) rename(from, to string) error {
	return s.dir.Rename(filepath.Base(from), filepath.Base(to))
}

func (s *system) remove(path string) error { return s.dir.Remove(filepath.Base(path)) }

func (s *system) sync() error { return fsync.Dir(s.dir.Path()) }

func (f *systemFile) close() { _ = f.Close() } // everything in it is synced

// writeThenSync writes the parts one after the other, and syncs them. That is durable by POSIX.
func writeThenSync(f *os.File, offset int64, parts [][]byte) error {
	for _, p := range parts {
		if _, err := f.WriteAt(p, offset); err != nil {
			return err
		}
		offset += int64(len(p))
	}
	return fsync.Data(f)
}

func totalLen(parts [][]byte) (n int) {
	for _, p := range parts {
		n += len(p)
	}
	return n
}

// aligned returns memory that begins at a multiple of a block, as direct writes need it.
func aligned(n int) []byte {
	b := make([]byte, n+block)
	skip := -int(uintptr(unsafe.Pointer(&b[0]))) & (block - 1)
	return b[skip:][:n:n]
}

// wholeBlocks rounds a number of bytes up.
func wholeBlocks(n int) int { return (n + block - 1) &^ (block - 1) }
