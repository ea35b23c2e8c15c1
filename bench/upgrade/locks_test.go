//go:build compat && linux

package upgrade

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/client"
)

// Programs of both builds wait for one lock, and the nodes are upgraded meanwhile. The lock passes
// between all pairs of builds, in order. Both name the same leader, and no key stays.
func TestLocksOfBothBuilds(t *testing.T) {
	withBuilds(t, func(t *testing.T, old, now build) {
		const names = "abcde"
		c := newCluster(t, 2)
		earlier, later := c.candidate(old, "earlier"), c.candidate(now, "later")
		c.startAll(old)
		db := c.open()
		awaitKeys := func(part string, want int) {
			c.await("the lock has its keys", func() error {
				pairs, err := db.Scan(t.Context(), client.ScanOptions{Prefix: "job/", KeysOnly: true})
				if got := strings.Count(fmt.Sprint(pairs), part); got != want {
					return fmt.Errorf("%d keys have %q, want %d: %v", got, part, want, pairs)
				}
				return err
			})
		}
		for i, program := range []build{earlier, later, later, earlier, earlier} {
			c.spawn(program, "candidates.log", names[i:i+1])
			awaitKeys("/place/", i+1)
		}
		for i, name := range strings.Split(names, "") {
			c.await(name+" is elected", func() error {
				terms, err := db.Get(t.Context(), "terms")
				if string(terms) != names[:i+1] {
					return fmt.Errorf("the terms are %q: %v", terms, err)
				}
				return nil
			})
			if i == 2 {
				c.stopAll(syscall.SIGTERM)
				c.startAll(now)
			}
			for _, program := range []build{earlier, later} {
				if leader := c.run(program, "who"); leader != name {
					t.Errorf("%s says that %q leads, want %q", program.anode, leader, name)
				}
			}
			c.must(db.Put(t.Context(), "resign", []byte(name)))
		}
		awaitKeys("job/", 0)
	})
}

// candidate compiles testdata/candidate.go with the client of a build.
func (c *cluster) candidate(b build, name string) build {
	c.t.Helper()
	source, err := filepath.Abs("testdata/candidate.go")
	c.must(err)
	_, err = output(b.source, "go", "build", "-o", c.path(name), source)
	c.must(err)
	return build{b.source, c.path(name)}
}
