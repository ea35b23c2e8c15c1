package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
)

// surveyor lists the segments of any replica's journal again and again. It reads the first batch of
// each only once, because a journal never uses the number of a segment twice.
type surveyor struct {
	scanner *scanner
	journal uint64
	headers map[uint64]header // by the number of the segment
}

// survey returns the segments in a directory. If one is removed meanwhile, it returns the newer
// ones and errMoved.
func (s *surveyor) survey(dir string) (*disk, error) {
	numbers, err := list(dir, segmentPrefix)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(numbers) == 0 {
		return nil, fmt.Errorf("%w in %s", ErrNone, dir)
	}
	if err != nil {
		return nil, err
	}
	if s.scanner == nil {
		s.scanner, s.headers = newScanner(), map[uint64]header{}
	}
	d := &disk{dir: dir, scanner: s.scanner}
	for _, n := range slices.Backward(numbers) {
		h, err := d.first(n)
		if errors.Is(err, errDamaged) {
			continue
		}
		if err == nil {
			maps.DeleteFunc(s.headers, func(old uint64, _ header) bool { return h.Journal != s.journal || old < numbers[0] || old >= n })
			s.journal, h.Owner.Replica = h.Journal, AnyReplica
			d, err = d.addSegments(h.Owner, s.first)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return d, errMoved
		}
		if err == nil && len(d.segments) == 0 {
			break
		}
		return d, err
	}
	return nil, fmt.Errorf("%w in %s that can be read", ErrNone, dir)
}

func (s *surveyor) first(d *disk, number uint64) (header, error) {
	if h, known := s.headers[number]; known {
		return h, nil
	}
	h, err := d.first(number)
	if err == nil && h.Flags&fromNodeLog == 0 { // a backup replaces those
		s.headers[number] = h
	}
	return h, err
}
