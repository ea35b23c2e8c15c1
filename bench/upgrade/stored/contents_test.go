//go:build linux

package stored

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"
)

// lastKey has the name of the archive. Its write was the last one before the nodes ended.
const lastKey = "last"

// redis starts a Redis server, and returns a client that never retries a command.
func (c *cluster) redis() (db *redis.Client, stop func()) {
	c.t.Helper()
	address := c.host + ":6379"
	server := c.spawn("redis.log", c.command("redis", "--listen", address))
	// A server without a password accepts any for the user "default".
	db = redis.NewClient(&redis.Options{
		Addr: address, Username: "default", Password: clientKey, MaxRetries: -1, ReadTimeout: patience, PoolSize: 1,
	})
	c.await("the Redis server answers", func() error { return db.Ping(c.t.Context()).Err() })
	return db, func() {
		db.Close()
		_ = server.End(syscall.SIGTERM) // the test has its answers
	}
}

// contents returns all keys but the last, as anode scan and the Redis server show them.
func (c *cluster) contents() (lines []string) {
	c.t.Helper()
	lines = strings.Split(strings.TrimSpace(c.run("scan")), "\n")
	db, stop := c.redis()
	defer stop()
	lines = append(lines, c.redisContents(db)...)
	if db.Do(c.t.Context(), "SELECT", 1).Err() == nil {
		lines = append(lines, c.redisContents(db)...)
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(strings.Trim(line, `"`), lastKey) })
	for i, line := range lines {
		if len(line) > 200 {
			lines[i] = fmt.Sprintf("%.100s... with the hash %x", line, sha256.Sum256([]byte(line)))
		}
	}
	slices.Sort(lines)
	return lines
}

func (c *cluster) redisContents(db *redis.Client) (lines []string) {
	c.t.Helper()
	ctx := c.t.Context()
	keys, err := db.Keys(ctx, "*").Result()
	c.must(err)
	for _, key := range keys {
		kind := db.Type(ctx, key).Val()
		read := map[string][]any{
			"string": {"GET", key}, "hash": {"HGETALL", key}, "set": {"SMEMBERS", key}, "list": {"LRANGE", key, 0, -1},
			"zset": {"ZRANGE", key, 0, -1, "WITHSCORES"}, "stream": {"XRANGE", key, "-", "+"},
		}[kind]
		value, err := db.Do(ctx, read...).Result()
		c.must(err)
		lines = append(lines, fmt.Sprintf("%q is a %s until %v: %q", key, kind, db.Do(ctx, "PEXPIRETIME", key).Val(), fmt.Sprint(value)))
	}
	return lines
}
