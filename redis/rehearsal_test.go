package redis

import (
	"strconv"
	"strings"
	"testing"
)

// onEach runs commands for 200 numbers as one transaction, and returns its round trips.
func (s *testServer) onEach(c *testClient, line, reply string) uint64 {
	s.t.Helper()
	var lines, replies []string
	for i := range 200 {
		lines, replies = append(lines, strings.ReplaceAll(line, "#", strconv.Itoa(i))), append(replies, strings.ReplaceAll(reply, "#", strconv.Itoa(i)))
	}
	before := s.db.Stats().Operations
	c.send(lines...)
	c.expect(replies...)
	return s.db.Stats().Operations - before
}

func TestAPipelineSharesItsRoundTrips(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	for _, step := range [][2]string{
		{"HSET h# a # b 2", "2"}, {"HGET h# a", "#"}, {"HGETALL h#", "[a # b 2]"}, {"HSET h# c 3", "1"}, {"HDEL h# a", "1"},
		{"SADD s# #", "1"}, {"SMEMBERS s#", "[#]"}, {"SPOP s#", "#"},
		{"RPUSH l# # b c", "3"}, {"LRANGE l# 0 1", "[# b]"}, {"LREM l# 0 b", "1"}, {"LPOP l# 2", "[# c]"},
		{"ZADD z# 1 # 2 b", "2"}, {"ZRANK z# b", "1"}, {"ZREVRANGE z# 0 -1", "[b #]"}, {"ZPOPMIN z#", "[# 1]"},
		{"XADD x# 1 a #", "1-0"}, {"XRANGE x# - +", "[[1-0 [a #]]]"}, {"XADD x# * a b", "1..."}, {"EXPIRE x# 999", "1"}, {"SET v# 1", "OK"},
	} {
		if n := s.onEach(c, step[0], step[1]); n > 20 {
			t.Errorf("%s: %d round trips", step[0], n)
		}
	}
	before := s.db.Stats().Operations
	c.do("EVAL "+lua("local n = 0 for _, k in ipairs(redis.call('keys', 'v*')) do n = n + redis.call('del', k) end return n")+" 0", "200")
	if n := s.db.Stats().Operations - before; n > 10 {
		t.Errorf("a script that deletes what it lists: %d round trips", n)
	}
}

func TestRehearsedCommandsSeeEarlierWrites(t *testing.T) {
	c := start(t, Config{}).dial()
	c.do("ZADD z 1 a 2 b 3 c", "3", "HSET h a 1", "1")
	c.send("ZRANGE z 0 0", "ZREM z a", "ZRANGE z 0 0", "HINCRBY h b 2", "HGETALL h", "DEL h", "HGETALL h", "ZRANGE z 0 -1")
	c.expect("[a]", "1", "[b]", "2", "[a 1 b 2]", "1", "[]", "[b c]")
}

func TestAScriptReadsItsSmallCollectionsTogether(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), startAt(t, s.cluster, Config{}).dial()
	c.do("HSET h a 1 b 2", "2", "HSET i a 1", "1", "SADD s a", "1", "ZADD y 1 a 2 b 3 c", "3", "ZADD z 1 a", "1")
	script := "EVAL " + lua(`local r = redis.call return {r('hincrby', 'h', 'a', 1), r('hdel', 'h', 'b'), r('hmget', 'h', 'a', 'b', 'c'),
		r('hgetall', 'i'), r('smismember', 's', 'a', 'b'), r('zadd', 'y', 4, 'a'), r('zrevrange', 'y', 0, 1),
		r('zrangebyscore', 'y', '(2', 3), r('zscore', 'z', 'a')}`) + " 5 h i s y z"
	before := s.db.Stats().Operations
	if c.do(script, "[2 1 [2 nil nil] [a 1] [1 0] 0 [a c] [c] 1]"); s.db.Stats().Operations-before > 4 {
		t.Errorf("%d round trips", s.db.Stats().Operations-before)
	}
	resume := s.pause("commit", c, script)
	other.do("ZADD z 7 a", "0")
	resume()
	c.expect("[3 0 [3 nil nil] [a 1] [1 0] 0 [a c] [c] 7]")
}
