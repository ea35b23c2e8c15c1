package journal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/anodekv/anode/internal/opendir"
)

// A start that finds a damage cannot use the files behind it. They may still be the only copy of
// some records. So it renames them, and they stay until the replica has recovered.

// unusedPrefix begins the names of such files.
const unusedPrefix = "unused-"

// setUnused takes a file out of use. tag tells files apart that can have the same name.
func setUnused(path, tag string, f files) error {
	return f.rename(path, filepath.Join(filepath.Dir(path), unusedPrefix+tag+filepath.Base(path)))
}

// keepNodeLog takes the segments of a node log out of use.
func keepNodeLog(dataDir string, f files) error {
	path := filepath.Join(dataDir, nodeLogName)
	numbers, _ := list(path, segmentPrefix) // there may be no log
	if len(numbers) == 0 {
		return nil
	}
	dir, err := opendir.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	f.use(dir)
	tag := fmt.Sprintf("%016x-", newJournalID())
	for _, n := range numbers {
		if err := setUnused(numbered(path, segmentPrefix, n), tag, f); err != nil {
			return fmt.Errorf("keep the node log: %w", err)
		}
	}
	return nil
}

// Unused returns the files in the directory of a journal that a start could not use.
func Unused(dir string) []string { return opendir.Glob(dir, unusedPrefix+"*") }

// RemoveUnused deletes them. The journal's replica must have recovered.
func RemoveUnused(dir string) (err error) {
	for _, path := range Unused(dir) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// RemoveUnusedLog deletes the files of earlier node logs. All replicas must have recovered.
func RemoveUnusedLog(dataDir string) error { return RemoveUnused(filepath.Join(dataDir, nodeLogName)) }
