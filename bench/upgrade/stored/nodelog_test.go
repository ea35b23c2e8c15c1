//go:build linux

package stored

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Otherwise TestDataDirectories would pass without reading a node log.
func TestKilledNodesHaveTheLastWriteOnlyInTheirNodeLogs(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if r.level >= nodeLogLevel {
			c := r.unpack(t, "killed-sync", 3, 2)
			c.must(c.onlyInNodeLogs("killed-sync"))
		}
	}
}

// onlyInNodeLogs returns an error unless each node has a value in its node log, and in no journal.
func (c *cluster) onlyInNodeLogs(value string) error {
	for i := range c.nodes {
		if !c.anyFileHas(fmt.Sprintf("n%d/nodelog/*", i), value) {
			return fmt.Errorf("the node log of n%d lacks %q", i, value)
		}
		if c.anyFileHas(fmt.Sprintf("n%d/journal-*/log-*", i), value) {
			return fmt.Errorf("a journal of n%d has %q", i, value)
		}
	}
	return nil
}

// anyFileHas reports whether a value is in one of the files that match a pattern.
func (c *cluster) anyFileHas(pattern, value string) bool {
	c.t.Helper()
	paths, err := filepath.Glob(c.path(pattern))
	c.must(err)
	if len(paths) == 0 {
		c.t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		c.must(err)
		if bytes.Contains(content, []byte(value)) {
			return true
		}
	}
	return false
}
