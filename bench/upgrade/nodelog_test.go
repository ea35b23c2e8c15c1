//go:build compat && linux

package upgrade

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/feature"
)

// Nodes can go back to the last release after a kill, with the newest writes in their node logs.
func TestTheLastReleaseReadsTheNodeLog(t *testing.T) {
	withBuilds(t, func(t *testing.T, old, now build) {
		c := newCluster(t, 2)
		for i := range c.nodes {
			c.start(i, now, fmt.Sprint("ANODE_FEATURE_LEVEL=", feature.LastRelease))
		}
		c.awaitReady()
		c.run(now, "put", "last", "write")
		c.stopAll(syscall.SIGKILL)
		c.startAll(old)
		if got := c.run(old, "get", "last"); got != "write\n" {
			t.Errorf("the last write is %q", got)
		}
	})
}
