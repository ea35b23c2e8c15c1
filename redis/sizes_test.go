package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// series returns a pattern n times, with 1 to n in place of #.
func series(pattern string, n int) (all []string) {
	for i := range n {
		all = append(all, strings.ReplaceAll(pattern, "#", fmt.Sprint(i+1)))
	}
	return all
}

// before calls fn before each operation of a kind, until it returns false.
func (s *testServer) before(op string, fn func() bool) {
	s.hook.Store(&hook{op, func(ctx context.Context) context.Context {
		if fn() {
			s.before(op, fn)
		}
		return ctx
	}})
}

func (c *testClient) exec(commands []string, reply string) {
	c.t.Helper()
	c.send(slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})...)
	c.expect(slices.Concat([]string{"OK"}, slices.Repeat([]string{"QUEUED"}, len(commands)), []string{reply})...)
}

func TestValuesOfSevenMiB(t *testing.T) {
	s, value := start(t, Config{}), strings.Repeat("v", 7<<20)
	c, subscriber := s.dial(), s.dial()
	subscriber.do("SUBSCRIBE c", "[subscribe c 1]")
	c.do("MSET {t}a "+value+" {t}b "+value, "OK", "MGET {t}a {t}b", "["+value+" "+value+"]",
		"LPUSH l "+value, "1", "RPOP l", value, "SETBIT bits 10000000 1", "0",
		"APPEND {t}a "+value, "ERR string exceeds maximum allowed size (8388608 bytes)", "PUBLISH c "+value, "1")
	subscriber.expect("[message c " + value + "]")
}

func TestAHundredThousandWrites(t *testing.T) {
	c := start(t, Config{}).dial()
	c.exec(series("SET k# v", 100_000), "[OK OK ...")
	c.do("SADD s"+strings.Join(series(" #", 100_000), ""), "100000", "SUNIONSTORE all s", "100000", "DBSIZE", "100002")
}

func TestManySmallReadsShareRoundTrips(t *testing.T) {
	const n = 8000
	s := start(t, Config{})
	c, other := s.dial(), startAt(t, s.cluster, Config{}).dial()
	c.do("HSET h"+strings.Join(series(" f# #", n/2), ""), "4000")
	var reads atomic.Int64
	s.before("get", func() bool { return reads.Add(1) > 0 })
	c.exec(series("HINCRBY h f# 1", n), "[2 3 ...")
	if reads.Load() > n/4 {
		t.Errorf("%d reads", reads.Load())
	}
	c.do("HLEN h", "8000", "HMGET h f4000 f4001", "[4001 1]")
	// What was read ahead is validated, whether it existed or not.
	s.ScriptTimeout = patience
	for range 2 {
		resume := s.pause("commit", c, "EVAL for\ti=1,2000\tdo\tredis.call('incr','k'..i)end 0")
		other.do("SET k1999 10", "OK")
		resume()
		c.expect("nil")
		c.do("GET k1999", "11")
	}
}

// Before each read of the server, a writer gives two keys of different shards the next number.
func TestWritersStarveNoReader(t *testing.T) {
	s := start(t, Config{})
	c, writer := s.dial(), startAt(t, s.cluster, Config{}).dial()
	a, b := s.keyAt(0), s.keyAt(1)
	writer.do("RPUSH l "+a+" "+b, "2")
	script := " return{redis.call('get','" + a + "'),redis.call('get','" + b + "')} 0"
	for _, read := range []string{
		"MGET " + a + strings.Join(series(" key#x", 3000), "") + " " + b, "EVAL" + script, "EVAL_RO" + script,
		"SORT l BY * GET *",
	} {
		const patient = 100
		var n atomic.Int64
		write := func() bool {
			writer.ask(fmt.Sprintf("MSET %s %d %s %[2]d", a, n.Add(1), b))
			return n.Load() < patient
		}
		op := "get"
		if write(); read[0] != 'E' { // it reads both keys together
			op = "commit"
		}
		s.before(op, write)
		got := strings.Fields(strings.Trim(c.ask(read), "[]"))
		if n.Load() == patient || len(got) < 2 || got[0] != got[len(got)-1] {
			t.Errorf("%.20s: %s and %s after %d writes", read, got[0], got[len(got)-1], n.Load())
		}
	}
}

func TestAStarvedScriptMayStillWrite(t *testing.T) {
	s := start(t, Config{})
	c, writer := s.dial(), startAt(t, s.cluster, Config{}).dial()
	for turns := range 6 {
		writer.do("SET n 0", "OK")
		last := fmt.Sprint(turns + 1)
		s.before("commit", func() bool { return writer.ask("INCR n") != last })
		reply := c.ask("EVAL if\tredis.call('get','n')=='" + last + "'then\treturn\tredis.pcall('set','done'," + last + ")end 0")
		if s.hook.Store(nil); reply != "nil" && reply != "OK" || (reply == "OK") != (c.ask("GET done") == last) {
			t.Errorf("after %s conflicts: %s", last, reply)
		}
	}
}
