package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// A journal that has lost its end looks like one that has ended there. So a small file, the
// manifest, says what the other files must have: the newest segment with its size, and the newest
// checkpoint. It is written when a segment begins or its file grows, after a checkpoint, and at an
// orderly stop. It is on disk before anything that depends on it counts as durable.
//
// The file has two blocks, which are written in turns, so a torn write leaves the other one. It is
// written in place, which needs no room on a full disk.

const manifestName = "manifest"

// extent is the content of a block of the manifest, in front of its checksum.
type extent struct {
	// Serial counts the writes. The block with the higher one is the newer one.
	Serial  uint64
	Journal uint64
	// Segment is the newest one. Its file has at least Size bytes, which a synced write has
	// covered, and no durable batch ends beyond them. Its valid batches reach at least Position in
	// the stream.
	Segment  uint64
	Size     int64
	Position uint64
	// Checkpoint is the position of the newest one, or 0.
	Checkpoint uint64
}

var extentSize = binary.Size(extent{})

func (e *extent) encode(b []byte) {
	if _, err := binary.Encode(b, le, e); err != nil {
		panic(err) // a block is larger
	}
	le.PutUint32(b[extentSize:], crc32.Checksum(b[:extentSize], castagnoli))
}

// readManifest returns the newer one of the valid blocks. The error is [errDamaged] if there is
// none, or no file.
func readManifest(dir string) (newest extent, err error) {
	f, err := os.Open(filepath.Join(dir, manifestName))
	if errors.Is(err, fs.ErrNotExist) {
		return newest, errDamaged
	}
	if err != nil {
		return newest, err
	}
	defer f.Close()
	blocks := &scanner{file: f, buffer: make([]byte, 0, 2*block)}
	for _, offset := range []int64{0, block} {
		b := blocks.bytes(offset, block)
		if b == nil || le.Uint32(b[extentSize:]) != crc32.Checksum(b[:extentSize], castagnoli) {
			continue
		}
		var e extent
		if _, err := binary.Decode(b, le, &e); err == nil && e.Serial > newest.Serial {
			newest = e
		}
	}
	if newest.Serial == 0 {
		return newest, errDamaged
	}
	return newest, nil
}

// manifest writes the manifest of a journal. Any goroutine may use it.
type manifest struct {
	dir   string
	files files

	mu sync.Mutex
	// saved is what the disk has.
	saved extent
	// file is nil until the first write, and after a failure. The next write then makes a new file.
	file   file
	buffer []byte
	closed bool
}

func newManifest(dir string, f files, first extent) *manifest {
	return &manifest{dir: dir, files: f, saved: first, buffer: aligned(2 * block)}
}

// update returns when the changed manifest is on stable storage.
func (m *manifest) update(change func(*extent)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return ErrClosed
	}
	next := m.saved
	change(&next)
	next.Serial++
	if err := m.write(&next); err != nil {
		m.closeFile()
		return err
	}
	m.saved = next
	return nil
}

func (m *manifest) write(e *extent) (err error) {
	e.encode(m.buffer)
	if m.file != nil {
		return m.file.write(int64(e.Serial%2)*block, m.buffer[:block])
	}
	e.encode(m.buffer[block:])
	path := filepath.Join(m.dir, manifestName)
	m.file, _, err = m.files.open(path + unfinished)
	if err != nil {
		return err
	}
	if err := m.file.write(0, m.buffer); err != nil {
		return err
	}
	return m.files.rename(path+unfinished, path)
}

// renew makes the next write replace the file, which may be lost.
func (m *manifest) renew() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closeFile()
}

// close makes later writes fail, because another process may use the journal then.
func (m *manifest) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closeFile()
	m.closed = true
}

func (m *manifest) closeFile() {
	if m.file != nil {
		m.file.close()
		m.file = nil
	}
}

// loadManifest finds out what the files must have.
//
// If the newest segment was written without a manifest, a version that has none may have used the
// journal last. The manifest is outdated then. It counts only if it names a later segment.
func (d *disk) loadManifest() error {
	e, err := readManifest(d.dir)
	if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	own := err == nil && (len(d.segments) == 0 || e.Journal == d.journal)
	switch {
	case own && (d.listed || e.Segment > d.newest()):
		d.expected = e
		d.last = max(d.last, e.Segment) // the number of a lost segment is not used again
	case d.listed:
		d.corrupt = fmt.Errorf("the journal is damaged: %s is missing or invalid", filepath.Join(d.dir, manifestName))
	}
	return nil
}

// newest returns the number of the newest segment, or 0.
func (d *disk) newest() uint64 {
	if len(d.segments) == 0 {
		return 0
	}
	return d.segments[len(d.segments)-1].Segment
}

// lostEnd returns an error if the stream has less than the manifest says. The newest segment can be
// newer than the manifest, because it gets its name first.
func (d *disk) lostEnd() error {
	if err := d.lostFile(); err != nil {
		return err
	}
	if e := &d.expected; d.end < e.Position && d.newest() <= e.Segment {
		return fmt.Errorf("the journal is damaged: the last records of %s are invalid", numbered(d.dir, segmentPrefix, e.Segment))
	}
	return nil
}

// lostFile returns an error if the newest file of the manifest is missing, or too short.
func (d *disk) lostFile() error {
	e := &d.expected
	if e.Segment == 0 || d.newest() > e.Segment {
		return nil
	}
	path := numbered(d.dir, segmentPrefix, e.Segment)
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return fmt.Errorf("the journal is damaged: its newest file is missing: %w", err)
	case info.Size() < e.Size:
		return fmt.Errorf("the journal is damaged: %s was cut from %d to %d bytes", path, e.Size, info.Size())
	}
	return nil
}
