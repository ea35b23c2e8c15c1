//go:build compat && linux

package upgrade

import (
	"strings"
	"syscall"
	"testing"
)

// The last release knows no node log. It refuses the journals of a killed node, whose newest writes
// it would miss, and takes them after an orderly stop.
func TestTheLastReleaseRefusesJournalsThatNeedTheNodeLog(t *testing.T) {
	withBuilds(t, func(t *testing.T, old, now build) {
		c := newCluster(t, 2)
		startAll := func(b build) {
			for i := range c.nodes {
				c.start(i, b, "ANODE_FEATURE_LEVEL=17")
			}
			c.awaitReady()
		}
		startAll(now)
		c.run(now, "put", "last", "write")
		c.stopAll(syscall.SIGKILL)
		for _, args := range [][]string{{"serve"}, {"backup", c.path("backup")}} {
			if _, errs, exit := c.try(old, append(args, "--config", "anode.yaml")...); exit <= 0 || !strings.Contains(errs, "newer version") {
				t.Errorf("%s: exit code %d: %s", args[0], exit, errs)
			}
		}
		startAll(now)
		c.stopAll(syscall.SIGTERM)
		startAll(old)
		if got := c.run(old, "get", "last"); got != "write\n" {
			t.Errorf("the last write is %q", got)
		}
	})
}
