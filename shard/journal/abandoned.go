package journal

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// A ring outlives its process, and also its journal if somebody deletes that. So each ring has the
// path of its journal, and any later process can remove it.

// home says where the journal of a ring is.
type home struct {
	Dir string `json:"Dir"`
	// Parents are the directories above Dir, beginning with the nearest one. If Dir is missing,
	// they tell whether it was deleted, or is on a disk that is not mounted, or in another
	// container.
	Parents []directory `json:"Parents"`
}

// directory identifies a directory while the host runs, as the ring exists no longer.
type directory struct {
	Device uint64 `json:"Device"`
	Inode  uint64 `json:"Inode"`
}

const (
	// homeAt and homeBytes are the place of the home in the first block of a ring: the length of
	// the text in two bytes, and JSON.
	homeAt    = 1024
	homeBytes = block - homeAt
)

// identify returns false if the directory cannot be identified. Those in the file systems of two
// containers can look the same.
func identify(path string) (d directory, ok bool, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return d, false, err
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok || onOverlay(path) {
		return d, false, nil
	}
	return directory{uint64(s.Dev), s.Ino}, true, nil //nolint:unconvert // Dev has another type on other systems
}

// setHome stores the place of the journal. If it has no room, the ring is never removed.
func (r *ring) setHome(dir string) {
	h := home{Dir: dir}
	for path := dir; path != filepath.Dir(path); {
		path = filepath.Dir(path)
		d, _, err := identify(path)
		if err != nil {
			return
		}
		h.Parents = append(h.Parents, d)
	}
	if text, err := json.Marshal(&h); err == nil && len(text) <= homeBytes-2 {
		le.PutUint16(r.memory[homeAt:], uint16(len(text)))
		copy(r.memory[homeAt+2:], text)
	}
}

// homeOf reads the place of the journal from the first block of a ring.
func homeOf(head []byte) (h home, ok bool) {
	text := head[homeAt+2:]
	text = text[:min(int(le.Uint16(head[homeAt:])), len(text))]
	return h, [8]byte(head[:8]) == ringMagic && json.Unmarshal(text, &h) == nil && h.Dir != ""
}

// deleted reports whether the journal was deleted: the nearest directory above it that exists is
// the same as before.
func (h *home) deleted() bool {
	if _, err := os.Lstat(h.Dir); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	path := h.Dir
	for _, before := range h.Parents {
		path = filepath.Dir(path)
		d, ok, err := identify(path)
		if !errors.Is(err, fs.ErrNotExist) {
			return err == nil && ok && d == before
		}
	}
	return false
}

// RemoveAbandoned removes the rings whose journals were deleted, among the files that match a
// pattern. It returns their paths. A ring that a process uses stays.
func RemoveAbandoned(pattern string) (removed []string) {
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		if removeAbandoned(path) {
			removed = append(removed, path)
		}
	}
	return removed
}

func removeAbandoned(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, block)
	if _, err := f.ReadAt(head, 0); err != nil || unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return false
	}
	now, err := os.Stat(path)
	locked, _ := f.Stat()
	if err != nil || !os.SameFile(now, locked) {
		return false // a process has begun a new ring
	}
	h, ok := homeOf(head)
	return ok && h.deleted() && os.Remove(path) == nil
}
