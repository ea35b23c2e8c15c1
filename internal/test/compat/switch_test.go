//go:build compat && linux

package compat

import (
	"errors"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"
)

// switchTo restarts one node after the other with a mode of encryption.
func (b *bank) switchTo(mode string, now build) {
	b.t.Helper()
	for i := range b.nodes {
		b.t.Logf("n%d restarts with encryption: %s", i, mode)
		b.cluster.stop(i, syscall.SIGTERM)
		b.start(i, now, "ANODE_ENCRYPTION="+mode)
		b.awaitReady()
		b.awaitOffloaded(i)
		b.awaitMore(10, 0) // conflicts can hold up a burst of readers for seconds
	}
}

// forgetAProgram starts a program of the old build that nobody replaces. The result checks that it,
// and one that starts later, fail as docs/upgrading.md says once encryption is required.
func (c *cluster) forgetAProgram(old build) (check func()) {
	const address = "127.0.0.1:6380"
	c.spawn(old, "forgotten.log", "ANODE_TIMEOUT=1s", "redis", "--listen", address)
	db := redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, ReadTimeout: patience})
	c.t.Cleanup(func() { db.Close() })
	c.await("the old Redis server works", func() error { return db.Set(c.t.Context(), "forgotten", "before", 0).Err() })
	says := func(what, want string, try func() string) {
		c.await(what+" says why it fails", func() error {
			if got := try(); !strings.Contains(got, want) {
				return errors.New(got)
			}
			return nil
		})
	}
	return func() {
		const inClear = "the cluster has `encryption: required`, and this program sends in clear"
		says("a running program that reads", inClear, func() string { return db.Get(c.t.Context(), "forgotten").String() })
		says("a running program that writes", inClear, func() string { return db.Set(c.t.Context(), "forgotten", "after", 0).String() })
		says("a program that starts", "THIS CLUSTER REQUIRES ENCRYPTION", func() string {
			_, errs, exit := c.try(old, "ANODE_TIMEOUT=500ms", "put", "forgotten", "after")
			c.t.Logf("exit code %d: %s", exit, errs)
			return errs
		})
		if got, err := c.open().Get(c.t.Context(), "forgotten"); string(got) != "before" {
			c.t.Errorf("the value is %q after writes in clear: %v", got, err)
		}
	}
}
