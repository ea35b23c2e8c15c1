//go:build compat && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
)

// The new nodes find all data in the directories of a release, however its nodes have ended.
func TestDataAfterAStop(t *testing.T) {
	testDirectories(t, func(c *cluster) { c.stopAll(syscall.SIGTERM) })
}

// The latest writes are in shared memory and in the kernel.
func TestDataAfterACrash(t *testing.T) {
	testDirectories(t, func(c *cluster) { c.stopAll(syscall.SIGKILL) })
}

func TestDataAfterAPowerCut(t *testing.T) {
	testDirectories(t, func(c *cluster) {
		c.awaitEqualReplicas()
		c.awaitReplicas("all is on disk", func(r replica, _ bool) bool { return r.Journal.Unsynced == 0 })
		c.stopAll(syscall.SIGKILL)
		c.loseMemory()
	})
}

func testDirectories(t *testing.T, end func(*cluster)) {
	withBuilds(t, func(t *testing.T, old, now build) {
		c := newCluster(t, 2)
		c.startAll(old)
		want := c.fill(old)
		c.run(old, "put", "last", "write")
		end(c)
		// The second start reads files to which both builds have written.
		for range 2 {
			c.startAll(now)
			c.checkDurability(0, "sync")
			if got := c.run(now, "get", "last"); got != "write\n" {
				t.Errorf("the last write is %q", got)
			}
			c.compare(now, want)
			c.awaitNewestLevel()
			c.awaitEqualReplicas()
			c.stopAll(syscall.SIGTERM)
		}
	})
}

// The dumps and backups of a release are restored whole, into another number of shards.
func TestDumpsAndBackups(t *testing.T) {
	withBuilds(t, func(t *testing.T, old, now build) {
		from := newCluster(t, 2)
		from.startAll(old)
		want := from.fill(old)
		from.run(old, "dump", "dump")
		from.run(old, "backup", "--config", "anode.yaml", "backup")
		from.run(old, "backup", "--config", "anode.yaml", "continued")
		from.stopAll(syscall.SIGTERM)
		from.startAll(now)
		from.awaitNewestLevel()
		from.run(now, "backup", "--config", "anode.yaml", "continued")
		from.erase()
		for _, name := range []string{"dump", "backup", "continued"} {
			t.Log("restoring", name)
			to := newCluster(t, 3)
			to.startAll(now)
			to.run(now, "restore", from.path(name))
			to.compare(now, want)
			to.erase()
		}
	})
}

// redis starts the Redis server of a build, and returns a client that never retries a command.
func (c *cluster) redis(b build, env ...string) (db *redis.Client, stop func()) {
	c.t.Helper()
	server := c.spawn(b, "redis.log", append(env, "redis")...)
	// A server without a password accepts any for the user "default".
	db = redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379", Username: "default", Password: clientKeyHex,
		MaxRetries: -1, ReadTimeout: 2 * patience, WriteTimeout: patience})
	c.await("the Redis server answers", func() error { return db.Ping(context.Background()).Err() })
	return db, func() {
		db.Close()
		_ = server.End(syscall.SIGTERM)
	}
}

// fill writes data of every kind with the binary of a release, once before a checkpoint and once
// after it. It returns the contents of the cluster.
func (c *cluster) fill(old build) []string {
	c.t.Helper()
	db, stop := c.redis(old)
	c.writeEveryKind(old, db, "checkpoint")
	c.forceCheckpoints(old)
	c.writeEveryKind(old, db, "journal")
	c.run(old, "txn", "delete checkpoint/gone", "append checkpoint/text more", "add checkpoint/number 5")
	c.must(db.HDel(context.Background(), "checkpoint/hash", "a").Err())
	stop()
	return c.contents(old)
}

// forceCheckpoints gives each node a new disk, when the logs no longer reach back to their start.
// The node gets a snapshot and writes a checkpoint. Else one would be due only after 256 MiB.
func (c *cluster) forceCheckpoints(old build) {
	c.t.Helper()
	db, large, keys := c.open(), []byte(strings.Repeat("x", 1<<20)), map[uint32]string{}
	for i := 0; len(keys) < int(db.Shards()); i++ {
		keys[db.ShardOf(fmt.Sprint("large", i))] = fmt.Sprint("large", i)
	}
	c.await("the logs are trimmed", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		for _, key := range keys {
			c.must(db.Put(ctx, key, large))
		}
		return allReplicas(func(r replica, _ bool) bool { return r.Log.Base > 0 })
	})
	c.must(db.Close())
	for i := range c.nodes {
		c.stop(i, syscall.SIGTERM)
		c.must(os.RemoveAll(c.dataDir(i)))
		c.start(i, old)
		c.awaitReady()
	}
	c.awaitReplicas("each replica has a checkpoint", func(r replica, _ bool) bool { return !r.Journal.Checkpoint.IsZero() })
}

func (c *cluster) writeEveryKind(old build, db *redis.Client, prefix string) {
	c.t.Helper()
	for _, line := range []string{
		"SET K/string v", "SET \x00K/escaped \x00\xffAh", "SETBIT K/bits 77 1", "SET K/brief v EX 86400", "HSET K/hash a 1 b 2", "SADD K/set a b c",
		"RPUSH K/list a b c", "LPUSH K/list z", "ZADD K/zset -1.5 a 2 b inf c", "EXPIRE K/set 86400", "HSET K/old a 1", "RENAME K/old K/renamed",
	} {
		var args []any
		for _, word := range strings.Split(strings.ReplaceAll(line, "K/", prefix+"/"), " ") {
			args = append(args, word)
		}
		c.must(db.Do(context.Background(), args...).Err())
	}
	// This is a command of its own in the log.
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	sdk := c.open()
	_, err := sdk.AddExpiring(ctx, prefix+"/counter", 3, client.WithTTL(24*time.Hour))
	c.must(errors.Join(err, sdk.Close()))
	c.run(old, "txn", strings.ReplaceAll(`put K/text a; put K/empty ""; put "K/\xff" "\x00\xfe"; add K/number 7; put K/gone 1; put K/ttl 1 ttl 24h`, "K/", prefix+"/"))
}

// contents returns all keys with their values and expiries, as the client and the Redis server of a
// build show them.
func (c *cluster) contents(b build) (lines []string) {
	c.t.Helper()
	ctx := context.Background()
	lines = strings.Split(c.run(b, "scan"), "\n")
	db, stop := c.redis(b)
	defer stop()
	keys, err := db.Keys(ctx, "*").Result()
	c.must(err)
	kinds := set{}
	for _, key := range keys {
		kind := db.Type(ctx, key).Val()
		kinds[kind] = true
		read := map[string][]any{
			"string": {"GET", key}, "hash": {"HGETALL", key}, "set": {"SMEMBERS", key}, "list": {"LRANGE", key, 0, -1},
			"zset": {"ZRANGE", key, 0, -1, "WITHSCORES"},
		}[kind]
		value, err := db.Do(ctx, read...).Result()
		c.must(err)
		lines = append(lines, fmt.Sprintf("%q is a %s until %v: %q", key, kind, db.Do(ctx, "PEXPIRETIME", key).Val(), fmt.Sprint(value)))
	}
	if len(kinds) != 5 {
		c.t.Errorf("the Redis types are %v", kinds)
	}
	return slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(strings.Trim(line, `"`), "last") })
}

func (c *cluster) compare(b build, want []string) {
	c.t.Helper()
	got := c.contents(b)
	for _, line := range want {
		if !slices.Contains(got, line) {
			c.t.Errorf("missing: %.200s", line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			c.t.Errorf("not written: %.200s", line)
		}
	}
}

func (c *cluster) awaitNewestLevel() {
	c.t.Helper()
	c.awaitReplicas("the feature level rises", func(r replica, _ bool) bool { return r.Level == int(feature.Newest) })
}

// awaitEqualReplicas waits until the replicas of each shard have the same state.
func (c *cluster) awaitEqualReplicas() {
	c.t.Helper()
	c.await("the replicas of each shard are equal", func() error {
		states := set{}
		for i := range c.nodes {
			replicas, _, err := status(i)
			if err != nil {
				return err
			}
			var state string
			for _, r := range replicas {
				state += fmt.Sprintf("%s at op %d; ", r.Hash, r.Log.Applied)
			}
			states[state] = true
		}
		if len(states) > 1 {
			return fmt.Errorf("%v", states)
		}
		return nil
	})
}
