package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/anodekv/anode/shard/server"
)

// findings is what is wrong with some settings.
type findings struct {
	mistakes
	// doubts are mistakes with which a node can be running, because earlier releases accepted them.
	// Its data depends on how they were read. So a node that has data reads them in the same way,
	// and warns. A node without data refuses them.
	doubts   []doubt
	warnings []string
}

type doubt struct {
	text string
	// meanwhile says what happens until the mistake is mended, such as "takes 8".
	meanwhile string
}

func (f *findings) doubt(meanwhile, format string, args ...any) {
	f.doubts = append(f.doubts, doubt{fmt.Sprintf(format, args...), meanwhile})
}

func (f *findings) warn(format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf(format, args...))
}

// refuseDoubts turns the doubts into mistakes.
func (f *findings) refuseDoubts() {
	for _, d := range f.doubts {
		f.add("%s", d.text)
	}
}

// tolerateDoubts turns the doubts into warnings. who goes on in spite of them.
func (f *findings) tolerateDoubts(who string) {
	for _, d := range f.doubts {
		f.warn("%s; until then, %s %s", d.text, who, d.meanwhile)
	}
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

// hasRun reports whether a node can have run with a configuration.
func hasRun(c *server.Config) bool {
	shards, err := storedShards(c.DataDir)
	switch {
	case err != nil:
		return errors.Is(err, fs.ErrPermission) // the directory is there, and belongs to the node
	case len(shards) == 0:
		return len(c.Topology.Groups) > 0 && len(c.Topology.ReplicasOn(c.Name)) == 0
	}
	return slices.Max(shards) < int(c.Topology.Map.Shards)
}
