package redis

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// soon is how long expectWaiting listens. A busy machine can only hide a fault from it, so the test
// of mutants listens longer.
var soon = 100 * time.Millisecond

// expectWaiting fails if a reply comes soon.
func (c *testClient) expectWaiting() {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(soon))
	if _, err := c.r.Peek(1); err == nil {
		c.t.Fatalf("got %q, want the command to wait", c.read())
	}
	_ = c.SetReadDeadline(time.Now().Add(2 * patience))
}

func (u *unconfirmed) setLimit(limit time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.limit = limit
}

// publishBehind sends SUBSCRIBE while an earlier change of the connection is being written. With a
// pipe, send returns only when the server has received it.
func publishBehind(s *testServer, change, confirmation string) {
	c, sub := s.dial(), s.pipe(s.t)
	_ = sub.SetDeadline(time.Now().Add(patience + 2*soon))
	sub.do("SUBSCRIBE old", "[subscribe old 1]")
	finishChange := s.pause("commit", sub, change)
	sub.send("SUBSCRIBE news")
	c.send("PUBLISH news first")
	c.expectWaiting()

	subscribing, finishSubscribe := context.WithCancel(s.t.Context())
	defer finishSubscribe()
	s.hook.Store(&hook{"watch", func(ctx context.Context) context.Context {
		<-subscribing.Done()
		return ctx
	}})
	finishChange()
	sub.expect(confirmation)
	c.expectWaiting()
	finishSubscribe()
	sub.expect("[subscribe news ...", "[message news first]")
	c.expect("1")
}

// unconfirmedScenarios have the names of the mutants that they catch. SUBSCRIBE gets its stamp by
// the operation "watch", and that for keyspace events by "stamp".
var unconfirmedScenarios = map[string]func(s *testServer){
	"redis-publish-overtakes-subscribe": func(s *testServer) {
		c, sub := s.dial(), s.dial()
		resume := s.pause("watch", sub, "SUBSCRIBE news")
		c.send("PUBLISH news first")
		c.expectWaiting()
		resume()
		c.expect("1")
		sub.expect("[subscribe news 1]", "[message news first]")
	},
	"redis-pubsub-overtakes-subscribe": func(s *testServer) {
		c, sub := s.dial(), s.dial()
		resume := s.pause("watch", sub, "SUBSCRIBE news")
		c.send("PUBSUB NUMSUB news")
		c.expectWaiting()
		resume()
		c.expect("[news 1]")
	},
	"redis-pubsub-overtakes-events": func(s *testServer) {
		c := s.dial()
		c.do("CONFIG SET notify-keyspace-events KA", "OK")
		resume := s.pause("stamp", s.dial(), "PSUBSCRIBE *")
		c.send("PUBSUB NUMPAT")
		c.expectWaiting()
		resume()
		c.expect("1")
	},
	"redis-write-overtakes-subscribe": func(s *testServer) {
		c, sub := s.dial(), s.dial()
		c.do("CONFIG SET notify-keyspace-events KA", "OK")
		resume := s.pause("stamp", sub, "SUBSCRIBE __keyspace@0__:k")
		c.do("GET k", "nil")
		c.send("SET k v")
		c.expectWaiting()
		resume()
		c.expect("OK")
		sub.expect("[subscribe __keyspace@0__:k 1]", "[message __keyspace@0__:k set]")
	},
	"redis-write-waits-for-channels": func(s *testServer) {
		c := s.dial()
		c.do("CONFIG SET notify-keyspace-events KA", "OK")
		defer s.pause("watch", s.dial(), "SUBSCRIBE news")()
		c.do("SET k v", "OK")
	},
	"redis-series-ends-early": func(s *testServer) {
		publishBehind(s, "PSUBSCRIBE x*", "[psubscribe x* 2]")
	},
	"redis-series-ends-before-backlog": func(s *testServer) {
		publishBehind(s, "SUBSCRIBE other", "[subscribe other 2]")
	},
	"redis-series-outlives-connection": func(s *testServer) {
		resume := s.pause("watch", s.dial(), "SUBSCRIBE news")
		s.connections()[0].kill()
		resume()
		s.dial().do("PUBLISH other first", "0")
	},
	"redis-unsubscribe-begins-no-series": func(s *testServer) {
		publishBehind(s, "UNSUBSCRIBE old", "[unsubscribe old 0]")
	},
	"redis-command-waits-for-own-series": func(s *testServer) {
		c := s.dial()
		c.do("HELLO 3", "%...")
		c.send("SUBSCRIBE news", "PUBSUB NUMSUB news")
		c.expect(">[subscribe news 1]", "[news 1]")
	},
	"redis-series-has-no-bound": func(s *testServer) {
		var series changeSeries
		defer series.finish()
		for range awaitedChanges + 1 {
			series.add(&s.pubsub.unconfirmed)
		}
		s.dial().do("PUBLISH news first", "0")
	},
	"redis-writes-wait-for-dead-shard": func(s *testServer) {
		c, events := s.dial(), &s.pubsub.unconfirmedEvents
		c.do("CONFIG SET notify-keyspace-events KA", "OK")
		for _, limit := range []time.Duration{time.Millisecond, time.Hour} {
			events.setLimit(limit)
			s.pause("stamp", s.dial(), "PSUBSCRIBE __key*")
			c.do("SET k v", "OK")
		}
	},
	"redis-stuck-series-is-awaited-again": func(s *testServer) {
		c := s.dial()
		s.pubsub.unconfirmed.setLimit(time.Millisecond)
		s.pause("watch", s.dial(), "SUBSCRIBE news")
		c.do("PUBLISH other first", "0")
		s.pubsub.unconfirmed.setLimit(time.Hour)
		s.dial().do("SUBSCRIBE quick", "[subscribe quick 1]", "PING", "[pong ]")
		c.do("PUBLISH other second", "0")
	},
	"redis-stall-is-for-ever": func(s *testServer) {
		c, sub := s.dial(), s.dial()
		for i, limit := range []time.Duration{time.Millisecond, time.Hour} {
			s.pubsub.unconfirmed.setLimit(limit)
			resume := s.pause("watch", sub, fmt.Sprint("SUBSCRIBE news", i))
			c.do("PUBLISH other first", "0")
			resume()
			sub.expect("[subscribe ...")
			sub.do("PING", "[pong ]")
		}
		defer s.pause("watch", sub, "SUBSCRIBE news")()
		c.send("PUBLISH news first")
		c.expectWaiting()
	},
}

// startJoined starts a server whose fleet makes no calls that could take the hook of a test.
func startJoined(t testing.TB) *testServer {
	s := start(t, Config{})
	s.Timeout = time.Hour // so that it cannot hide a wait
	s.fleet.Join()
	return s
}

func TestCommandsWaitForEarlierSubscriptions(t *testing.T) {
	for name, play := range unconfirmedScenarios {
		t.Run(name, func(t *testing.T) { play(startJoined(t)) })
	}
}
