// Package fsync makes changes of directories durable, and replaces files atomically.
package fsync

import "os"

// Dir returns when the names in a directory are on stable storage. A sync of a file does not cover
// its name: without this, a power loss can undo a rename, a link or a removal.
func Dir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
