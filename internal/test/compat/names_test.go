//go:build compat && linux

package compat

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/anodekv/anode/client"
)

// Long members wait for the upgrade, and then sort among the stored ones. An old Redis server
// refuses their collections, renames them, and its clean-up spares them. A dump has them.
func TestLongNamesAfterAnUpgrade(t *testing.T) {
	eachRelease(t, func(r release) bool { return r.shortNames }, func(t *testing.T, _ release, old, now build) {
		c, ctx := newCluster(t, 2), t.Context()
		head := strings.Repeat("m", 4000)
		members := []string{head + "a" + head, head + "b", head + "c" + head}
		refused := func(db *redis.Client, why string, args ...any) {
			if err := db.Do(ctx, args...).Err(); err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("%v: %v, want %q", args[0], err, why)
			}
		}
		c.startAll(old)
		db, stop := c.redis(old)
		c.must(db.Do(ctx, "ZADD", "z", 1, members[1]).Err())
		stop()
		db, stop = c.redis(now)
		additions := [][]any{{"ZADD", "z", 1, members[2], 1, members[0]}, {"SADD", "s", members[0]}, {"HSET", "h", members[0], "v"}}
		refused(db, "need feature level 13", additions[0]...)
		stop()
		c.stopAll(syscall.SIGTERM)
		c.startAll(now)
		c.awaitNewestLevel()
		db, stop = c.redis(now)
		for _, args := range additions {
			c.must(db.Do(ctx, args...).Err())
		}
		stop()

		db, stop = c.redis(old)
		refused(db, "WRONGTYPE", "ZPOPMIN", "z")
		refused(db, "WRONGTYPE", "SMEMBERS", "s")
		refused(db, "WRONGTYPE", "HGETALL", "h")
		c.must(db.Rename(ctx, "z", "renamed").Err())
		c.must(db.Del(ctx, "s").Err())
		c.awaitCollections(2)
		stop()
		c.run(now, "dump", "dump")
		c.erase()
		c.startAll(now)
		c.run(now, "restore", "dump")
		db, stop = c.redis(now)
		defer stop()
		if got, err := db.ZRange(ctx, "renamed", 0, -1).Result(); !slices.Equal(got, members) || db.HGet(ctx, "h", members[0]).Val() != "v" {
			t.Errorf("the field or the %d members differ: %v", len(got), err)
		}
	})
}

// awaitCollections waits until the clean-up has left so many owner keys.
func (c *cluster) awaitCollections(want int64) {
	key, _, err := client.ReadKeyFile(c.path("keys"))
	c.must(err)
	db, err := client.Open(c.t.Context(), client.Config{Servers: strings.Split(servers, ","), Key: key, ReservedKeys: true})
	c.must(err)
	defer db.Close()
	c.await("the clean-up has run", func() error {
		if n, err := db.Count(c.t.Context(), "\x00c"); n != want {
			return fmt.Errorf("%d collections: %v", n, err)
		}
		return nil
	})
}
