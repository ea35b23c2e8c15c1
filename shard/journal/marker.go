package journal

import (
	"errors"
	"io/fs"
	"os"
)

// The marker is a file that says that the segments of a journal may lack acknowledged records,
// which the node log has. It is on disk before the first such record. An orderly stop and [Drain]
// remove it when the segments have all. So a journal that is opened with a marker is incomplete.
//
// It has the form of segment 0 of a later version, so versions without a node log refuse the
// journal.

const (
	markerNumber  = 0
	markerVersion = version + 1
)

// lasting is the flag of a marker that no drain removes, because an earlier one has found records
// missing. What it has written since may hide that. Open records it in the stream.
const lasting flags = 1

var errNoNodeLog = errors.New("the journal is damaged: its newest records were in the node log, which is missing, damaged or an old copy")

func markerPath(dir string) string { return numbered(dir, segmentPrefix, markerNumber) }

// marked reports whether a journal has a marker, or may have one.
func marked(dir string) bool {
	_, err := os.Lstat(markerPath(dir))
	return !errors.Is(err, fs.ErrNotExist)
}

// markedLasting reports whether a journal has a marker with the flag lasting.
func markedLasting(dir string) bool {
	b, _ := os.ReadFile(markerPath(dir)) // a marker counts by its name alone
	h, err := parseHeader(b)
	return err == nil && h.Flags == lasting
}

func writeMarker(dir string, flag flags, f files) error {
	path := markerPath(dir)
	file, _, err := f.open(path + unfinished)
	if err != nil {
		return err
	}
	defer file.close()
	b := aligned(block)
	header{Version: markerVersion, Flags: flag}.seal(b[:headerSize])
	if err := file.write(0, b); err != nil {
		return err
	}
	return f.rename(path+unfinished, path)
}

// removeMarker returns when the disk has no marker. Only a rename is synced.
func removeMarker(dir string, f files) error {
	path := markerPath(dir)
	err := f.rename(path, path+unfinished)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		_ = f.remove(path + unfinished) // the next start finds it again
	}
	return err
}
