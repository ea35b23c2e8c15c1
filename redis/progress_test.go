package redis

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// beside runs commands while another client repeats a write without a pause. It returns the last
// reply, and the conflicts of the server.
func (s *testServer) beside(writer *testClient, write string, c *testClient, commands ...string) (reply string, conflicts uint64) {
	var stop atomic.Bool
	var writes atomic.Int64
	var writing sync.WaitGroup
	writing.Go(func() {
		for ; !stop.Load(); writes.Add(1) {
			if reply := writer.ask(write); strings.Contains(reply, " ") {
				s.t.Errorf("%s: %s", write, reply)
			}
		}
	})
	defer writing.Wait()
	defer stop.Store(true)
	s.await("the writer", func() bool { return writes.Load() > 0 })
	before := s.db.Stats().Conflicts
	for _, line := range commands {
		reply = c.ask(line)
	}
	return reply, s.db.Stats().Conflicts - before
}

func TestASteadyWriterStarvesNoCommand(t *testing.T) {
	const n = 1000
	s := start(t, Config{})
	c, near, far := s.dial(), s.dial(), startAt(t, s.cluster, Config{}).dial()
	c.do("HSET h"+each("f# 1", 0, n), "1000", "ZADD z"+each("# m#", 0, n), "1000", "RPUSH l"+each("#", 0, n), "1000",
		"SADD s"+each("#", 0, n), "1000", "XGROUP CREATE x g 0 MKSTREAM", "OK",
		"EVAL "+lua("for i = 1, 1000 do redis.call('xadd', 'x', i, 'a', 'b') end")+" 0", "nil")
	sum := "EVAL " + lua("local n = 0 for _, v in ipairs(redis.call('hvals', 'h')) do n = n + v end return redis.call('set', 'sum', n)")
	for _, row := range []struct {
		writer                *testClient
		write, commands, want string
	}{
		{far, "XADD x * a b", "XREADGROUP GROUP g c COUNT 1000 STREAMS x >", "[[x [[1-0"},
		{far, "HINCRBY h f1 1", sum + " 2 h sum", "OK"},
		{near, "HINCRBY h f1 1", sum + " 0", "OK"},
		{far, "HINCRBY h f1 1", "COPY h copy", "1"},
		{far, "HINCRBY h f1 1", "WATCH other;MULTI;COPY h other;EXEC", "[1]"},
		{far, "HINCRBY h f1 1", "WATCH other;MULTI;HVALS h;EXEC", "[[1 "},
		{far, "ZINCRBY z 1 m999", "ZUNIONSTORE out 1 z", "1000"},
		{far, "ZINCRBY z 1 m999", "ZRANK z m500", "500"},
		{far, "ZINCRBY z 1 m999", "ZREMRANGEBYSCORE z 0 900", "901"},
		{far, "EXPIRE s 9999", "SUNIONSTORE out s", "1000"},
		{far, "RPUSH l x", "LRANGE l 0 -1", "[0 1 "},
		{far, "RPUSH l x", "LREM l 0 500", "1"},
		{far, "RPUSH l x", "MULTI;LRANGE l 0 -1;DEL l;EXEC", "[[0 1 "},
	} {
		// A turn can run out on a busy machine, so the bound is generous.
		reply, conflicts := s.beside(row.writer, row.write, c, strings.Split(row.commands, ";")...)
		if t.Logf("%.40s: %d conflicts", row.commands, conflicts); !strings.HasPrefix(reply, row.want) || conflicts > 20 {
			t.Errorf("got %.100s", reply)
		}
	}
}

// The watched key changes only after another conflict has made the EXEC retry.
func TestARepeatedExecKeepsItsCondition(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), startAt(t, s.cluster, Config{}).dial()
	for _, op := range []string{"update", "page"} {
		c.do("WATCH w", "OK", "MULTI", "OK", "INCR n", "QUEUED", "KEYS x*", "QUEUED")
		resume := s.pause("commit", c, "EXEC")
		other.do("SET n 5", "OK")
		s.before(op, func() bool { other.ask("SET w v"); return false })
		resume()
		c.expect("nil")
		c.do("GET n", "5")
	}
}

// The next attempt reads elements that the last one has not seen. Its timestamp must cover them.
func TestAHeldMomentCoversTheWholeCollection(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), startAt(t, s.cluster, Config{}).dial()
	c.do("RPUSH l"+each(strings.Repeat("v", 1000), 0, 200), "200")
	s.always("page", func() { other.ask("RPUSH l x") })
	if c.do("LRANGE l 0 -1", "[vvv..."); s.db.Stats().Conflicts != 1 {
		t.Errorf("%d conflicts", s.db.Stats().Conflicts)
	}
}
