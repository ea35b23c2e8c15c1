package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/fsync"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/times"
)

// The promise file consists of two blocks. Each holds a complete promise:
//
//	 0  magic, which ends in the version of the layout
//	 8  checksum of all that follows in the block
//	16  number of the promise: the higher one is the newer one
//	24  length of the body
//	28  body, then zeros
//
// A save writes and syncs one block and then the other, so that one of them is complete at any
// time, and a block that is damaged later does no harm.
//
// The file gets its full size when the replica starts, and stays open until the replica ends. From
// then on a save needs neither space nor a file descriptor, and works on a full disk. That matters
// because data is in memory. A replica that could not save its promise in an election could no
// longer take part, just when the others need it.
const (
	promiseMagic   = "anodepr4"
	promiseBlock   = 4096
	promiseBlocks  = 2
	promiseChecked = 16 // the checksum covers the block from here on
	promiseBody    = 28
)

// oldPromiseMagics are those of earlier layouts. There an epoch was a generation alone, so that the
// first view of generation 1 would now be read as one of generation 0.
var oldPromiseMagics = []string{"anodepr2", "anodepr3"}

// PromiseFile is the disk of one replica. Only one process may use a file at a time.
type PromiseFile struct {
	Path string

	// mu keeps Rewrite, which another goroutine calls, apart from Save.
	mu   sync.Mutex
	last string   // the block of the last saved promise; a string keeps the type comparable
	file *os.File // open since Load has found it or Save has made it
	// newest is the block that certainly holds the last saved promise, and number is that promise's
	// number. A save begins with the other block, because a failed write may leave anything there.
	newest int
	number uint64
	writer writer
}

func (p *PromiseFile) String() string { return p.Path }

// Load reads the promise. It reports false if there is none. It fails with [ErrBadPromise] if the
// file is damaged, and with [ErrOldPromise] if an earlier build has written it.
func (p *PromiseFile) Load() (paxos.Promise, bool, error) {
	p.Close()
	f, err := os.OpenFile(p.Path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return paxos.Promise{}, false, nil
	}
	if err != nil {
		return paxos.Promise{}, false, fmt.Errorf("read promise: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(f, promiseBlocks*promiseBlock+1))
	if err != nil {
		_ = f.Close()
		return paxos.Promise{}, false, fmt.Errorf("read promise: %w", err)
	}
	promise, err := p.parse(b)
	if err != nil {
		_ = f.Close()
		return promise, false, err
	}
	p.file = f
	return promise, true, nil
}

// parse finds the newest promise in the content of a file.
func (p *PromiseFile) parse(b []byte) (newest paxos.Promise, err error) {
	p.newest, p.number = 0, 0
	if slices.Contains(oldPromiseMagics, string(b[:min(len(promiseMagic), len(b))])) {
		return newest, fmt.Errorf("%s: %w: dump the data with that build, empty the data directories of all nodes, start this build, and restore the dump",
			p.Path, ErrOldPromise)
	}
	for i := 0; len(b) == promiseBlocks*promiseBlock && i < promiseBlocks; i++ {
		body, number := openBlock(b[i*promiseBlock:][:promiseBlock])
		if number <= p.number {
			continue
		}
		var promise paxos.Promise
		if err := wire.DecodeValue(body, &promise); err != nil {
			return paxos.Promise{}, p.damaged(err)
		}
		newest, p.newest, p.number = promise, i, number
	}
	if p.number == 0 {
		return paxos.Promise{}, p.damaged(errors.New("both of its blocks are damaged"))
	}
	return newest, nil
}

func (p *PromiseFile) damaged(why error) error {
	return fmt.Errorf("%s: %w: %w: remove only this file, and keep the journal. The replica then recovers from the "+
		"other members. If they are too few, `anode recover` goes on from the best journal", p.Path, ErrBadPromise, why)
}

// openBlock returns the body of a block and its number. The number is 0 if the block is damaged or
// incomplete.
func openBlock(b []byte) (body []byte, number uint64) {
	if string(b[:len(promiseMagic)]) != promiseMagic ||
		binary.LittleEndian.Uint64(b[len(promiseMagic):]) != xxhash.Sum64(b[promiseChecked:]) {
		return nil, 0
	}
	n := binary.LittleEndian.Uint32(b[24:])
	if n > promiseBlock-promiseBody {
		return nil, 0
	}
	return b[promiseBody:][:n], binary.LittleEndian.Uint64(b[promiseChecked:])
}

// Save writes the promise, and returns when it is synced. The first save creates the file.
func (p *PromiseFile) Save(promise paxos.Promise) error {
	if !p.mu.TryLock() { // the replica must not wait for Rewrite
		return ErrDiskHangs
	}
	defer p.mu.Unlock()
	body := wire.AppendValue(nil, &promise)
	if room := promiseBlock - promiseBody; len(body) > room {
		return fmt.Errorf("%s: a promise of %d bytes does not fit: there is room for %d", p.Path, len(body), room)
	}
	b := make([]byte, promiseBlock)
	copy(b, promiseMagic)
	binary.LittleEndian.PutUint64(b[promiseChecked:], p.number+1)
	binary.LittleEndian.PutUint32(b[24:], uint32(len(body)))
	copy(b[promiseBody:], body)
	binary.LittleEndian.PutUint64(b[len(promiseMagic):], xxhash.Sum64(b[promiseChecked:]))
	if p.file == nil {
		return p.create(b)
	}
	other := 1 - p.newest
	if err := p.write(other, b); err != nil {
		return fmt.Errorf("write promise: %w", err)
	}
	p.newest, p.number, p.last = other, p.number+1, string(b)
	// One block now holds the promise. If the second write fails, the next save begins with that
	// block.
	_ = p.write(1-other, b)
	return nil
}

// write replaces a block and syncs it. After a failed sync the system may regard data as written
// that is not. So every sync follows a write of the same block.
func (p *PromiseFile) write(block int, b []byte) error {
	f := p.file
	return p.writer.do(time.Duration(times.DiskPatience), func() error {
		if _, err := f.WriteAt(b, int64(block)*promiseBlock); err != nil {
			return err
		}
		return fsync.Data(f)
	})
}

// ErrDiskHangs says that a disk has not completed a write yet. Saves fail until it has.
var ErrDiskHangs = errors.New("the disk does not answer")

// writer does one write at a time. It does not wait for ever for a write that hangs.
type writer struct {
	hanging chan struct{} // closed when the hanging write ends; nil if none hangs
}

func (w *writer) do(limit time.Duration, write func() error) error {
	if w.hanging != nil && !wait.Closed(w.hanging) {
		return ErrDiskHangs
	}
	w.hanging = nil // the block is written again
	var err error   // may be read when done is closed
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = write()
	}()
	select {
	case <-done:
		return err
	case <-time.After(limit):
		w.hanging = done
		return ErrDiskHangs
	}
}

// create makes the file, with the promise in both blocks. The file gets its name when it is
// complete, so that a crash leaves the old file in place.
func (p *PromiseFile) create(block []byte) error {
	var f *os.File
	err := fsync.File{Path: p.Path}.Replace(bytes.Repeat(block, promiseBlocks))
	if err == nil {
		f, err = os.OpenFile(p.Path, os.O_RDWR, 0)
	}
	if err != nil {
		return fmt.Errorf("write promise: %w", err)
	}
	p.Close()
	p.file, p.newest, p.number, p.last = f, 0, p.number+1, string(block)
	return nil
}

// Rewrite makes the file again, with the last saved promise, after somebody has removed it. Any
// goroutine may call it, between the first Save and Close.
func (p *PromiseFile) Rewrite() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last == "" {
		return fmt.Errorf("%s: no promise was saved", p.Path)
	}
	return p.create([]byte(p.last))
}

// remove deletes the file. The next save creates another one.
func (p *PromiseFile) remove() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Close()
	p.last, p.number = "", 0
	if err := os.Remove(p.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete promise: %w", err)
	}
	return fsync.Dir(filepath.Dir(p.Path))
}

// Close closes the file. The next Load opens it again.
func (p *PromiseFile) Close() {
	if p.file != nil {
		_ = p.file.Close() // everything in it was synced
		p.file = nil
	}
}
