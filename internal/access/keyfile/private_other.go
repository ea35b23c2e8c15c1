//go:build !unix

package keyfile

import "os"

// readPrivate reads a file. Its mode does not say here who else may read it.
func readPrivate(path string) ([]byte, error) { return os.ReadFile(path) }
