//go:build compat && linux

package compat

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// clearError matches what a client may say that has missed the leader of other members.
var clearError = regexp.MustCompile(`members have changed|unavailable|outcome unknown|no answer`)

// The commands refuse while a node has the old build. After the upgrade the members change, while a
// Redis server of the old build keeps those that it knows. It works or says why not, and no count
// is ever wrong.
func TestMembersChangeAfterAnUpgrade(t *testing.T) {
	eachRelease(t, basic, func(t *testing.T, _ release, old, now build) {
		c := newCluster(t, 2)
		c.startAll(old)
		c.run(old, "put", "kept", "since the old build")
		c.spawn(old, "redis.log", "ANODE_TIMEOUT=1s", "redis")
		db := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", MaxRetries: -1, ReadTimeout: patience})
		defer db.Close()
		c.await("the Redis server works", func() error { return db.Get(t.Context(), "kept").Err() })
		for i := range c.nodes {
			if i == 2 {
				if _, errs, exit := c.try(now, "rebalance", "--yes"); exit != 1 || !strings.Contains(errs, "n2 runs an older version") {
					t.Fatalf("exit code %d: %s", exit, errs)
				}
			}
			c.stop(i, syscall.SIGTERM)
			c.start(i, now, fmt.Sprint("ANODE_JOIN=127.0.0.1:", 7000+100*((i+1)%3))) // it must not hide the promises
			c.awaitReady()
		}
		c.awaitNewestLevel()

		ctx, stop := context.WithCancel(t.Context())
		var least, most int64
		counted := make(chan struct{})
		defer func() { stop(); <-counted }()
		go func() {
			defer close(counted)
			for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
				most++
				switch n, err := db.Incr(context.Background(), "count").Result(); {
				case err != nil && !clearError.MatchString(err.Error()):
					t.Errorf("the old client says: %v", err)
				case err != nil:
					t.Log(err)
				case n <= least || n > most:
					t.Errorf("the count is %d, want more than %d and at most %d", n, least, most)
				default:
					least = n
				}
			}
		}()
		for i := 3; i < 5; i++ {
			c.spawn(now, fmt.Sprintf("n%d.log", i), fmt.Sprintf("ANODE_NODE=n%d", i), "ANODE_DATA_DIR="+c.dataDir(i), "ANODE_ADMIN="+adminAddr(i),
				"serve", "--join", "127.0.0.1:7000", "--address", fmt.Sprintf("127.0.0.1:%d", 7000+100*i))
			c.await("the new node is ready", func() error {
				if _, errs, exit := c.try(now, "health", "--admin", adminAddr(i)); exit != 0 {
					return fmt.Errorf("exit code %d: %s", exit, errs)
				}
				return nil
			})
		}
		c.run(now, "rebalance", "--replicas", "5", "--yes")
		c.run(now, "rebalance", "--replicas", "3", "--yes")
		c.run(now, "node", "drain", "n0", "--yes")
		stop()
		<-counted
		// A program of the old build that starts now knows the present members.
		if n, err := strconv.ParseInt(strings.TrimSpace(c.run(old, "get", "count")), 10, 64); err != nil || n < least || n > most || least == 0 {
			t.Errorf("the count is %d, want %d to %d: %v", n, least, most, err)
		}
		if got := c.run(old, "get", "kept"); !strings.Contains(got, "since the old build") {
			t.Errorf("kept is %q", got)
		}
	})
}
