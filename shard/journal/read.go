package journal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

var (
	// ErrNewer refuses files of a later version. What they mean is not known.
	ErrNewer = errors.New("written by a newer version of anode: start that version, or move the directory away, and the replica copies its data from the other members if it has any")
	// ErrForeign refuses the files of another replica.
	ErrForeign = errors.New("the journal belongs to another replica")

	errCorrupt = errors.New("the journal is damaged: records are missing that later ones follow")
)

const (
	segmentPrefix    = "log-"
	checkpointPrefix = "checkpoint-"
	unfinished       = ".new" // the end of the names of files that count for nothing yet
)

func numbered(dir, prefix string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s%016x", prefix, number))
}

// list returns the numbers of the files that have a prefix, in order. It leaves out the marker.
func list(dir, prefix string) (numbers []uint64, err error) {
	entries, err := os.ReadDir(dir) // sorted
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if digits, ok := strings.CutPrefix(e.Name(), prefix); ok {
			if n, err := strconv.ParseUint(digits, 16, 64); err == nil && n != markerNumber {
				numbers = append(numbers, n)
			}
		}
	}
	return numbers, nil
}

// segment is a file that holds a part of the stream, and its first batch. Its part ends at the
// latest where a later segment begins. So a new segment replaces what must not count any more: a
// torn tail, what follows a damage, and what a failed write may have left.
type segment struct {
	segmentID
	first, end uint64
	flags      flags
}

// disk is what earlier processes have left in the segments.
type disk struct {
	dir      string
	scanner  *scanner
	journal  uint64
	last     uint64 // the highest number of a file
	segments []segment
	spare    []uint64 // files that hold no part of the stream

	// corrupt says that the stream goes on behind a damage, or is nil. ring is set if the last
	// batch says that the ring is needed.
	corrupt error
	ring    bool
	// tail is the data that may not be synced, at least the last batch. It ends at position end.
	tail []byte
	end  uint64
	read int64 // bytes of batches
	// useless has the checkpoints that cannot be loaded.
	useless []uint64
	// listed says that the newest segment was written with a manifest. expected is what that says,
	// or zero.
	listed   bool
	expected extent
	// logReach is a position that the node log has reached, as the newest segment shows.
	logReach uint64
	// stopped says that the last batch has that flag. torn describes an invalid write behind it, or
	// is empty.
	stopped bool
	torn    string
}

// readSegments reads the first batch of each segment, the newest first. If it cannot read a
// segment, it returns the newer ones together with the error.
func readSegments(dir string, owner Owner) (*disk, error) {
	d := &disk{dir: dir, scanner: newScanner()}
	return d.addSegments(owner, (*disk).first)
}

// addSegments is [readSegments] with a function that returns the first header of a segment.
func (d *disk) addSegments(owner Owner, first func(*disk, uint64) (header, error)) (*disk, error) {
	dir := d.dir
	numbers, err := list(dir, segmentPrefix)
	if err != nil {
		return nil, err
	}
	for i := len(numbers) - 1; i >= 0; i-- {
		n := numbers[i]
		d.last = max(d.last, n)
		h, err := first(d, n)
		switch {
		case err != nil && !errors.Is(err, errDamaged):
			return d, fmt.Errorf("%s: %w", numbered(dir, segmentPrefix, n), err)
		case err == nil && !owner.owns(h.Owner):
			return nil, fmt.Errorf("%s: %w: it is of replica %d of shard %d in cluster %d, founded as %d, and this is replica %d of shard %d in cluster %d, founded as %d: give every node its own data directory",
				dir, ErrForeign, h.Owner.Replica, h.Owner.Shard, uint64(h.Owner.Cluster), h.Owner.Bootstrap, owner.Replica, owner.Shard, uint64(owner.Cluster), owner.Bootstrap)
		case err != nil || h.Segment != n:
			// A segment gets its name when its first write is synced.
			if len(d.segments) == 0 {
				d.corrupt = errCorrupt
			}
			d.spare = append(d.spare, n)
			continue
		}
		end := uint64(math.MaxUint64)
		if len(d.segments) > 0 {
			end = d.segments[0].first
		}
		if len(d.segments) > 0 && (h.Journal != d.journal || h.Position >= end) {
			d.spare = append(d.spare, n)
			continue
		}
		if len(d.segments) == 0 {
			d.listed = h.Flags&listed != 0
		}
		d.journal = h.Journal
		d.segments = append([]segment{{h.segmentID, h.Position, end, h.Flags}}, d.segments...)
	}
	return d, nil
}

func (d *disk) first(number uint64) (header, error) {
	f, err := os.Open(numbered(d.dir, segmentPrefix, number))
	if err != nil {
		return header{}, err
	}
	defer f.Close()
	d.scanner.reset(f)
	h, _, err := d.scanner.batch(0)
	return h, err
}

// validUntil returns the position at which the valid batches of a segment end. It stops as soon as
// it has reached a limit.
func (d *disk) validUntil(s segment, limit uint64) (uint64, error) {
	f, err := os.Open(numbered(d.dir, segmentPrefix, s.Segment))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	at := place{position: s.first}
	d.scanner.reset(f)
	for at.position < limit && at.next(d.scanner, s.segmentID) != nil {
	}
	return min(at.position, s.end), nil
}

// replay feeds the stream, and finds out how it ends.
func (d *disk) replay(r *replay) error {
	for i, s := range d.segments {
		last := i == len(d.segments)-1
		if s.end <= r.next && !last {
			continue
		}
		if s.first > r.next {
			break
		}
		f, err := os.Open(numbered(d.dir, segmentPrefix, s.Segment))
		if err != nil {
			return err
		}
		d.scanner.reset(f)
		offset := d.readSegment(s, r)
		if err := r.interruption(); err != nil {
			_ = f.Close()
			return err
		}
		if last {
			d.noteTorn(s, offset)
		}
		if info, err := f.Stat(); last && (err != nil || d.continues(s, offset, info.Size())) {
			d.corrupt = errCorrupt
		}
		_ = f.Close()
	}
	if n := len(d.segments); d.end < r.next || n > 0 && d.segments[n-1].first > r.next {
		d.corrupt = errCorrupt
	}
	d.corrupt = cmp.Or(d.corrupt, d.lostEnd())
	if d.corrupt == nil && marked(d.dir) {
		d.corrupt = errNoNodeLog
	}
	return nil
}

// readSegment feeds the batches of a segment, and returns the offset of the first that is invalid.
func (d *disk) readSegment(s segment, r *replay) (offset int64) {
	previous, position := uint32(0), s.first
	for position < s.end && r.interruption() == nil {
		h, data, err := d.scanner.batch(offset)
		if err != nil || h.segmentID != s.segmentID || h.Previous != previous || h.Position != position {
			break
		}
		offset += sizeOnDisk(len(data))
		previous, position = h.Sum, position+uint64(len(data))
		if position > s.end {
			data, position = data[:s.end-h.Position], s.end
		}
		d.ring, d.end, d.tail = h.Flags&needsRing != 0, position, append(d.tail[:0], data...)
		if position > r.next {
			d.read += sizeOnDisk(len(data))
			r.feed(data[r.next-h.Position:])
		}
	}
	return offset
}

// noteTorn looks whether the invalid block at an offset was meant to continue the stream. A damage
// can hit any field, so one of two in its header is enough.
func (d *disk) noteTorn(s segment, offset int64) {
	var h header
	if _, err := binary.Decode(d.scanner.bytes(offset, headerSize), le, &h); err != nil {
		return
	}
	if h.segmentID == s.segmentID || h.Magic == batchMagic && h.Position == d.end && h.Length > 0 {
		d.torn = fmt.Sprintf("the write at byte %d of %s is invalid: either a crash has torn it before it was acknowledged, "+
			"or the disk has damaged it", offset, numbered(d.dir, segmentPrefix, s.Segment))
	}
}

// continues reports whether a valid batch begins a write after an invalid batch of the last
// segment. Then the damage is corruption, because a write begins when the one before is synced.
// Otherwise it is taken for a torn tail. Its valid batches still show that the ring is needed.
func (d *disk) continues(s segment, offset, size int64) bool {
	for ; offset < size; offset += block {
		h, _, err := d.scanner.batch(offset)
		if err != nil || h.segmentID != s.segmentID {
			continue
		}
		if h.Flags&sameWrite == 0 {
			return true
		}
		d.ring = true
	}
	return false
}
