package opendir

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Glob returns the paths that match a valid pattern in a directory, whose own name is no pattern.
func Glob(dir, pattern string) []string {
	found, _ := fs.Glob(os.DirFS(filepath.Clean(dir)), pattern)
	for i := range found {
		found[i] = filepath.Join(dir, found[i])
	}
	return found
}
