package config

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// findings is what is wrong with some settings.
type findings struct {
	mistakes
	warnings []string
}

func (f *findings) warn(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}

// storedShards returns the shards that have a promise file in a data directory. A node with any
// durability writes these files when it starts.
func storedShards(dir string) (shards []int, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		number, isPromise := strings.CutPrefix(e.Name(), "promise-")
		if n, err := strconv.Atoi(number); isPromise && err == nil {
			shards = append(shards, n)
		}
	}
	return shards, err
}
