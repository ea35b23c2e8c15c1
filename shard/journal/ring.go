package journal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/parse"
)

// ring is the memory that holds the newest part of the stream. The byte at position p is at p
// modulo the length of data.
//
// A process may be killed between any two instructions. What counts is the window from begin to
// end. Records are copied behind the window before end moves, and the writer moves begin when the
// disk has what is before it.
type ring struct {
	*window
	data    []byte
	memory  []byte // the mapped file, or nil
	mapping []byte // the addresses around it
	// file is locked while a process uses the ring.
	file *os.File
	// broken: the file was truncated, and the memory must not be used.
	broken atomic.Bool
}

// window is the first block of a ring.
type window struct {
	magic   [8]byte
	journal uint64
	// pinned is the argument of [Journal.SetPinned].
	pinned atomic.Uint64
	size   uint64 // of the data; 0 in the rings of earlier versions
	_      [32]byte
	begin  atomic.Uint64 // the disk has everything before; moved by the writer
	_      [56]byte
	end    atomic.Uint64 // moved by the replica
	_      [56]byte
}

var ringMagic = [8]byte([]byte("anodeRg1"))

// over interprets memory as a ring.
func over(memory []byte) *ring {
	return &ring{window: (*window)(unsafe.Pointer(&memory[0])), data: memory[block:]}
}

// newRing returns an empty ring that begins at a position. Its file is path+unfinished, and the
// caller renames it. Without a path it is private memory. The journal is in dir.
func newRing(path, dir string, size int, journal, position uint64) (*ring, error) {
	if path == "" {
		r := over(aligned(block + size))
		r.start(journal, position)
		return r, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	_ = os.Remove(path + unfinished) // of a process that was killed
	f, err := os.OpenFile(path+unfinished, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	// The file is locked while it is empty. Later [RemoveAbandoned] could hold the lock.
	var memory, mapping []byte
	if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
		err = reserve(f, 0, int64(block+size))
	}
	if err == nil {
		memory, mapping, err = mapAligned(f, block+size)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%d bytes of shared memory for %s: %w", block+size, path, err),
			f.Close(), os.Remove(path+unfinished))
	}
	r := over(memory)
	r.memory, r.mapping, r.file = memory, mapping, f
	r.start(journal, position)
	r.setHome(dir)
	return r, nil
}

// mapAligned maps a file at a multiple of the size of a huge page. Only there can the system move
// it to huge pages. It also returns the larger range that must be unmapped.
func mapAligned(f *os.File, size int) (memory, mapping []byte, err error) {
	const hugePage = 2 << 20
	mapping, err = unix.Mmap(-1, 0, size+hugePage, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil, nil, err
	}
	memory = mapping[-uintptr(unsafe.Pointer(&mapping[0]))%hugePage:][:size:size]
	_, err = unix.MmapPtr(int(f.Fd()), 0, unsafe.Pointer(&memory[0]), uintptr(size),
		unix.PROT_READ|unix.PROT_WRITE, mapPopulated|unix.MAP_FIXED)
	if err != nil {
		return nil, nil, errors.Join(err, unix.Munmap(mapping))
	}
	return memory, mapping, nil
}

func (r *ring) start(journal, position uint64) {
	r.magic, r.journal, r.size = ringMagic, journal, uint64(len(r.data))
	r.begin.Store(position)
	r.end.Store(position)
}

// readRing reads the ring that an earlier process left. It has at most size or the default size.
func readRing(path string, size int) (*ring, error) {
	b, err := parse.ReadFile(path, block+max(size, defaultRing))
	if err != nil {
		return nil, err
	}
	if len(b) <= block {
		return nil, errors.New("the file is too short")
	}
	r := over(b)
	if r.size > uint64(len(r.data)) {
		return nil, errors.New("the file was truncated")
	}
	if r.magic != ringMagic || r.end.Load()-r.begin.Load() > uint64(len(r.data)) {
		return nil, errors.New("the file is damaged")
	}
	return r, nil
}

// contents returns a copy of the window.
func (r *ring) contents() []byte {
	b := make([]byte, r.end.Load()-r.begin.Load())
	r.read(r.begin.Load(), b)
	return b
}

func (r *ring) free() int { return len(r.data) - int(r.end.Load()-r.begin.Load()) }

func (r *ring) write(position uint64, p []byte) {
	n := copy(r.data[position%uint64(len(r.data)):], p)
	copy(r.data, p[n:])
}

func (r *ring) read(position uint64, p []byte) {
	n := copy(p, r.data[position%uint64(len(r.data)):])
	copy(p[n:], r.data)
}

func (r *ring) unmap() {
	if r != nil && r.memory != nil {
		_ = unix.Munmap(r.mapping)
		_ = r.file.Close()
	}
}
