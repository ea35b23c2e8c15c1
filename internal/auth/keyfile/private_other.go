//go:build !unix

package keyfile

import (
	"os"

	"github.com/anodekv/anode/internal/parse"
)

// readPrivate reads a file. Its mode does not say here who else may read it.
func readPrivate(path string) ([]byte, error) { return input.ReadFile(path, input.SmallFile) }
