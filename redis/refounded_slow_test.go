package redis

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
)

func TestSlowPingFailsWhileNoNodeAnswers(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Nodes(3))
	s := startAt(t, cluster, Config{})
	s.cutOffAfter = 100 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.tasks.Go(func() { _ = s.watchCluster(ctx) })
	c := s.dial()
	cluster.Kill(t, 0)
	cluster.Kill(t, 1)
	s.await("PONG with one node", func() bool { return c.ask("PING") == "PONG" })
	cluster.Kill(t, 2)
	s.await("an error", func() bool { return strings.HasPrefix(c.ask("PING"), "UNAVAILABLE") })
}
