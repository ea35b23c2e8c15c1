package journal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/fsync"
)

// leftSuffix ends the name of a journal's directory between [Discard] and [Sweep].
const leftSuffix = ".left"

// Discard takes a journal out of use, and removes its ring. After a crash the journal is either
// whole or gone: one that lacked its newest files could pass for complete. [Sweep] deletes the
// files.
func Discard(dir string) error {
	left := dir + leftSuffix
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return removeRing(left) // an earlier call may have been interrupted
	}
	if err := os.RemoveAll(left); err != nil {
		return err
	}
	if err := os.Rename(dir, left); err != nil {
		return err
	}
	if err := fsync.Dir(filepath.Dir(dir)); err != nil {
		return err
	}
	return removeRing(left)
}

// Sweep deletes the discarded journals in a directory. Unless it is forced, it spares those whose
// end a [Backup] has not saved yet, and reports whether there is one.
func Sweep(parent string, force bool) (spared bool, err error) {
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		switch dir := filepath.Join(parent, e.Name()); {
		case !discarded(dir):
		case !force && Followed(dir):
			spared = true
		default:
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	return spared, err
}

// discarded reports whether [Discard] has left a path. An interrupted [Sweep] may have deleted all
// segments, so the name that nodes give a journal counts, too.
func discarded(path string) bool {
	name, left := strings.CutSuffix(filepath.Base(path), leftSuffix)
	if !left {
		return false
	}
	segments, err := list(path, segmentPrefix)
	return len(segments) > 0 || !errors.Is(err, unix.ENOTDIR) && ofNode(name)
}

// ofNode reports whether a path has the name that a node gives a journal, in use or discarded.
func ofNode(path string) bool {
	name := strings.TrimSuffix(filepath.Base(path), leftSuffix)
	return strings.TrimRight(name, "0123456789") == "journal-"
}

// hold opens a segment, and so tells [Sweep] that a backup follows its journal. It returns nil if
// the segment is gone. While it is open, its end can be read even after the node has deleted it.
func hold(path string) *os.File {
	f, err := os.Open(path)
	if err == nil {
		_ = unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) // else [Backup.Finish] may report a gap
	}
	return f
}

// Followed reports whether a [Backup] holds a segment of the journal in a directory.
func Followed(dir string) bool {
	numbers, _ := list(dir, segmentPrefix) // nobody holds what cannot be listed
	for _, n := range numbers {
		if f, err := os.Open(numbered(dir, segmentPrefix, n)); err == nil {
			err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
			if _ = f.Close(); errors.Is(err, unix.EWOULDBLOCK) {
				return true
			}
		}
	}
	return false
}
