//go:build compat && linux

package upgrade

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// The power fails at each step of an upgrade, right after a transaction over all shards. Each node
// has one shard, so shards of both builds work together. The transaction stays whole. After the
// upgrade a shard serves while the others stay down.
func TestPowerCutsDuringAnUpgrade(t *testing.T) {
	withBuilds(t, func(t *testing.T, old, now build) {
		c, builds := newCluster(t, 3), []build{old, old, old}
		config, err := os.ReadFile(c.path("anode.yaml"))
		c.must(err)
		c.write("anode.yaml", strings.Replace(string(config), "offload: on", "offload: off\nreplicas: 1", 1))
		c.startAll(old)
		db, keys := c.open(), map[uint32]string{}
		for i := 0; len(keys) < len(builds); i++ {
			keys[db.ShardOf(fmt.Sprint("key", i))] = fmt.Sprint("key", i)
		}
		c.must(db.Close())
		write := func(value string) {
			c.run(now, "txn", fmt.Sprintf("put %s %s; put %s %[2]s; put %[4]s %[2]s", keys[0], value, keys[1], keys[2]))
		}
		awaitDisks := func() {
			c.awaitReplicas("all is on disk", func(r replica, _ bool) bool { return r.Journal.Unsynced == 0 })
		}
		write("first")
		for step := range builds {
			awaitDisks()
			write(fmt.Sprint("step", step))
			c.stopAll(syscall.SIGKILL)
			c.loseMemory()
			builds[step] = now
			for i, b := range builds {
				c.start(i, b)
			}
			c.awaitReady()
			values := set{}
			for _, key := range keys {
				values[c.run(now, "get", key)] = true
			}
			if len(values) != 1 {
				t.Fatalf("step %d: the shards have %v", step, values)
			}
		}
		c.awaitNewestLevel()
		write("last")
		c.run(now, "get", keys[0]) // it waits for the commit
		awaitDisks()
		c.stopAll(syscall.SIGKILL)
		c.loseMemory()
		c.start(0, now)
		if got := c.run(now, "get", keys[0]); got != "last\n" { // its time limit is below that of a rollback
			t.Errorf("the shard has %q", got)
		}
		c.run(now, "put", keys[0], "alone")
	})
}
