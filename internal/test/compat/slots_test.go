//go:build compat && linux

package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// tooOld matches what a client says that cannot follow slots.
var tooOld = regexp.MustCompile(`(?i)upgrade|newer version|run the same version`)

// oldTimeout is short, because old programs repeat a refused request for that long.
const oldTimeout = "ANODE_TIMEOUT=3s"

// After a rolling upgrade, a cluster of a release gets another shard. Its data, its stamps and its
// backup stay usable. Its programs get an error that says why, and never a result.
func TestReshardingAfterAnUpgrade(t *testing.T) {
	eachRelease(t, basic, func(t *testing.T, _ release, old, now build) {
		const marks = 12
		c := newCluster(t, 2)
		c.startAll(old)
		db, stop := c.redis(old)
		c.writeEveryKind(old, db, "old")
		stop()
		var saved struct{ Stamp string }
		c.must(json.Unmarshal([]byte(c.run(old, "watch", "mark", "--follow", "--limit", "1", "-o", "json")), &saved))
		for i := range marks {
			c.run(old, "put", fmt.Sprint("mark", i), "before")
		}
		want := c.contents(old)
		c.run(old, "backup", "--config", "anode.yaml", "backup")
		for i := range c.nodes {
			c.stop(i, syscall.SIGTERM)
			c.start(i, now)
			c.awaitReady()
		}
		c.awaitNewestLevel()

		c.spawn(old, "watch.log", "watch", "mark", "--after", saved.Stamp)
		c.awaitInFile("watch.log", regexp.MustCompile(fmt.Sprint("mark", marks-1)))
		db, stop = c.redis(old, oldTimeout)
		c.await("the old Redis server writes", func() error { return db.Set(t.Context(), "last", "write", 0).Err() })
		out, errs, exit := c.try(now, "rebalance", "--shards", "3", "--yes")
		if exit != 0 || !regexp.MustCompile(`(?i)warning: .*too old`).MatchString(out+errs) {
			t.Fatalf("exit code %d, want 0 and a warning of old clients: %s%s", exit, out, errs)
		}
		c.checkOldPrograms(old, db.Options().Addr, marks)
		stop()
		c.awaitInFile("watch.log", tooOld)
		c.compare(now, want)

		for i := range marks {
			c.run(now, "put", fmt.Sprint("mark", i), "after")
		}
		seen := strings.Split(c.run(now, "watch", "mark", "--after", saved.Stamp, "--limit", fmt.Sprint(2*marks), "-o", "json"), "\n")
		values := map[string]string{}
		for _, line := range seen[:len(seen)-1] {
			var commit struct{ Changes []struct{ Key, Value string } }
			c.must(json.Unmarshal([]byte(line), &commit))
			for _, change := range commit.Changes {
				values[change.Key] += change.Value + ";"
			}
		}
		for i := range marks {
			if got := values[fmt.Sprint("mark", i)]; got != "before;after;" {
				t.Errorf("after the old stamp, mark%d has the values %q", i, got)
			}
		}

		want = c.contents(now)
		c.run(now, "backup", "--config", "anode.yaml", "backup")
		if _, errs, exit := c.try(old, "restore", "--check", "backup"); exit == 0 || !tooOld.MatchString(errs) {
			t.Errorf("the old build reads the backup: exit code %d: %s", exit, errs)
		}
		c.erase()
		c.startAll(now)
		c.run(now, "restore", "backup")
		c.compare(now, want)
	})
}

// checkOldPrograms checks the errors of a Redis server that has run since before the moves, and of
// commands that start now. Every shard has taken part in a move.
func (c *cluster) checkOldPrograms(old build, running string, marks int) {
	c.t.Helper()
	commands := [][]any{{"KEYS", "*"}, {"DBSIZE"}, {"MSET", "mark0", "lost", "mark1", "lost", "mark2", "lost"}}
	for i := range marks {
		commands = append(commands, []any{"GET", fmt.Sprint("mark", i)}, []any{"SET", fmt.Sprint("mark", i), "lost"})
	}
	c.await("the old Redis server says why it fails", func() error {
		var all errgroup.Group
		for _, args := range commands {
			all.Go(func() error {
				own := redis.NewClient(&redis.Options{Addr: running, MaxRetries: -1, ReadTimeout: patience})
				defer own.Close()
				if got, err := own.Do(c.t.Context(), args...).Result(); err == nil || errors.Is(err, redis.Nil) {
					c.t.Errorf("the old Redis server answers %v with %v", args, got)
				} else if !tooOld.MatchString(err.Error()) {
					return fmt.Errorf("%v: %w", args, err)
				}
				return nil
			})
		}
		return all.Wait()
	})
	c.await("old commands say why they fail", func() error {
		var all errgroup.Group
		for _, args := range [][]string{{"get", "mark0"}, {"put", "mark0", "lost"}, {"scan"}} {
			all.Go(func() error {
				if out, errs, exit := c.try(old, append([]string{oldTimeout}, args...)...); exit == 0 || out != "" {
					c.t.Errorf("the old %v: exit code %d: %q", args, exit, out)
				} else if !tooOld.MatchString(errs) {
					return fmt.Errorf("%v: %s", args, errs)
				}
				return nil
			})
		}
		return all.Wait()
	})
}

// awaitInFile waits until a file of the cluster has some text.
func (c *cluster) awaitInFile(name string, text *regexp.Regexp) {
	c.t.Helper()
	c.await(fmt.Sprint(name, " has ", text), func() error {
		if b, err := os.ReadFile(c.path(name)); !text.Match(b) {
			return fmt.Errorf("it has %q: %v", b, err)
		}
		return nil
	})
}
