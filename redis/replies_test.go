package redis

import (
	"context"
	"testing"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// readsOf returns how many calls of the SDK a dialogue takes.
func (s *testServer) readsOf(c *testClient, dialogue ...string) uint64 {
	before := s.db.Stats().Operations
	c.do(dialogue...)
	return s.db.Stats().Operations - before
}

func TestAReadOfAnUnchangedCollectionTakesOneRoundTrip(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("HSET h a 1", "1", "SADD s a", "1", "SADD t a b", "2", "RPUSH l a b", "2", "ZADD z 1 a 2 b", "2", "XADD x 1 a b", "1-0")
	for command, reply := range map[string]string{
		"HGET h a": "1", "HGET h b": "nil", "HGETALL h": "[a 1]", "SISMEMBER s a": "1", "SMEMBERS s": "[a]", "LRANGE l 0 -1": "[a b]",
		"ZRANK z b": "1", "ZRANGE z 0 -1 WITHSCORES": "[a 1 b 2]", "XRANGE x - +": "[[1-0 [a b]]]",
		"SINTER s t": "[a]", "ZDIFF 2 z s": "[b]", "ZINTERCARD 2 z t": "2",
	} {
		if first, again := s.readsOf(c, command, reply), s.readsOf(c, command, reply); first < 2 || again != 1 {
			t.Errorf("%s: %d round trips, and then %d", command, first, again)
		}
	}
}

// replyScenarios are by the names of their mutants. The hash h has the field a with the value 1,
// and the server of c has kept that reply. other is at another server.
var replyScenarios = map[string]func(s *testServer, c, other *testClient){
	"reply-outlives-root": func(_ *testServer, c, other *testClient) {
		other.do("HSET h a 2", "0") // the root gets the same bytes
		c.do("HGET h a", "2", "HGET h a", "2")
		other.do("DEL h", "1")
		c.do("HGET h a", "nil")
		other.do("SET h a", "OK")
		c.do("HGET h a", "WRONGTYPE...")
	},
	"reply-follows-one-root": func(_ *testServer, c, other *testClient) {
		c.do("SADD s a b", "2", "SADD t a", "1", "SDIFF s t", "[b]", "SINTERCARD 2 s t", "1", "SDIFF s absent t", "[b]")
		other.do("SREM t a", "1", "SADD t b", "1")
		c.do("SDIFF s t", "[a]")
		other.do("SADD t a", "1")
		c.do("SINTERCARD 2 s t", "2")
		other.do("SREM t a", "1", "SADD absent a", "1")
		c.do("SDIFF s absent t", "[]")
		other.do("DEL t", "1")
		c.do("SINTERCARD 2 s t", "0")
	},
	"reply-ignores-own-write": func(_ *testServer, c, _ *testClient) {
		c.do("MULTI", "OK", "HGET h a", "QUEUED", "HSET h a 2", "QUEUED", "HGET h a", "QUEUED", "EXEC", "[1 0 2]")
	},
	"reply-of-renamed-kept": func(s *testServer, c, _ *testClient) {
		c.do("RENAME h g", "OK", "HGET g a", "1")
		if s.readsOf(c, "HGET g a", "1") == 1 {
			c.t.Fatal("the elements are not read again")
		}
	},
	"reply-kept-before-validation": func(s *testServer, c, _ *testClient) {
		// An element changes without its root. So it looks like the answer of a deposed leader.
		stored, _ := s.db.Get(s.ctx, "h")
		root, _ := encoding.DecodeRoot(stored)
		set := func(value string) {
			if err := s.db.Put(s.ctx, root.Elements()+encoding.AtName("a"), []byte(value)); err != nil {
				c.t.Error(err)
			}
		}
		reads := 0
		s.before("get", func() bool {
			reads++
			if reads == 2 { // of the element
				set("stale")
				s.before("commit", func() bool { set("1"); return false })
			}
			return reads < 2
		})
		c.do("HMGET h a", "[1]")
	},
	"reply-ignores-protocol": func(_ *testServer, c, _ *testClient) {
		c.do("HGETALL h", "[a 1]")
		c.ask("HELLO 3")
		c.send("HGETALL h")
		if kind, _ := c.r.Peek(1); string(kind) != "%" {
			c.t.Fatalf("the reply begins with %q", kind)
		}
	},
	"reply-joins-arguments": func(_ *testServer, c, _ *testClient) {
		c.do("HSET h ab 2", "1", "HMGET h ab", "[2]", "HMGET h a b", "[1 nil]")
	},
}

func playReplies(t testing.TB, play func(s *testServer, c, other *testClient)) {
	s := start(t, Config{})
	c := s.dial()
	c.do("HSET h a 1", "1", "HGET h a", "1")
	play(s, c, startAt(t, s.cluster, Config{}).dial())
}

func TestKeptReplies(t *testing.T) {
	for name, play := range replyScenarios {
		t.Run(name, func(t *testing.T) { playReplies(t, play) })
	}
}

// readTogether lets two connections read fields of one hash while the batch before theirs is open.
// Another server changes the hash in the middle of their transaction.
func readTogether(t testing.TB) {
	s := start(t, Config{})
	first, second, other := s.dial(), s.dial(), startAt(t, s.cluster, Config{}).dial()
	other.do("HSET h a 1 b 1", "2")
	conflict := &hook{"get", func(ctx context.Context) context.Context {
		other.do("HSET h a 2 b 2", "0")
		return ctx
	}}
	s.hook.Store(&hook{"get", func(ctx context.Context) context.Context { // the read of the root
		s.hook.Store(conflict)
		return ctx
	}})
	open := &batch{done: make(chan struct{})}
	s.batches.byShard[shardAccess{s.ownerOf("h"), readsFew, false, "h"}] = open
	first.send("HGET h a")
	second.send("HGET h b")
	s.await("both reads", func() bool {
		s.batches.mu.Lock()
		defer s.batches.mu.Unlock()
		open.closed = len(open.requests) == 2
		return open.closed
	})
	open.unanswered = !s.tryRead(open.requests)
	close(open.done)
	first.expect("2")
	second.expect("2")
	if !open.unanswered {
		t.Fatal("the reads have met no conflict")
	}
}

func TestReadsOfACollectionShareATransaction(t *testing.T) { readTogether(t) }
