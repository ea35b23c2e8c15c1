package redis

import (
	"fmt"
	"strings"
	"testing"
)

// train runs a script until it guesses all its reads, and returns its command. The script also
// counts its runs in {t}runs.
func train(s *testServer, c *testClient, source, reply string) (command string) {
	s.t.Helper()
	command = "EVAL " + lua("local r = redis.call; r('incr', KEYS[1]); "+source) + " 2 {t}runs {t}unused"
	for range 70 {
		c.do(command, reply)
	}
	before := s.db.Stats().Operations
	c.do(command, reply)
	if n := s.db.Stats().Operations - before; n != 3 {
		s.t.Fatalf("%s takes %d round trips: want the declared keys, the guesses and the commit", source, n)
	}
	return command
}

// wrongGuess is a script whose reply changes after commands that leave its hints as they are.
type wrongGuess struct{ setUp, script, before, change, after string }

var wrongGuesses = map[string]wrongGuess{
	"redis-guess-is-not-compared": {"MSET {t}a {t}b {t}b old", "return r('get', r('get', '{t}a'))", "old", "SET {t}b new", "new"},
	"an expiry": {"HSET {t}h f v", "r('hset', '{t}h', 'f', 'v'); return r('expiretime', '{t}h')", "-1",
		"EXPIREAT {t}h 4000000000", "4000000000"},
	"redis-guess-misses-a-field": {"HSET {t}h a 1 b 2", "r('hmget', '{t}h', 'a', 'b'); return r('hgetall', '{t}h')", "[a 1 b 2]", "HDEL {t}h b;HSET {t}h c 3", "[a 1 c 3]"},

	"an empty value": {"PING", "return r('exists', '{t}a') + r('exists', '{t}b')", "0", "SET {t}b ", "1"},
	"a deleted key":  {"MSET {t}a 1 {t}b 1", "return r('exists', '{t}a') + r('exists', '{t}b')", "2", "DEL {t}b", "1"},
	"an error":       {"MSET {t}a x {t}b 1", "r('get', '{t}b'); return r('incr', '{t}a')", "ERR ...", "SET {t}a 1", "2"},
	"a list":         {"RPUSH {t}l a b a", "return r('lpos', '{t}l', 'a', 'rank', -1)", "2", "LSET {t}l 2 c", "0"},
	"a loop that misses its end": {"MSET {t}2 x {t}unused 0", "local i = r('get', KEYS[2]) + 0; while r('exists', '{t}' .. i) == 0 do i = i + 1 end; return i", "2",
		"MSET {t}unused 3 {t}5 x", "5"},
	"a limit": {"MSET {t}a 99999999 {t}b 1 {t}unused 0", "return #string.rep('x', r('get', KEYS[2]) * r('get', '{t}a') * r('get', '{t}b'))", "0",
		"MSET {t}a 7 {t}unused 1", "7"},
}

func (g wrongGuess) run(t testing.TB) {
	s := start(t, Config{})
	c := s.dial()
	c.ask(g.setUp)
	script := train(s, c, g.script, g.before)
	for change := range strings.SplitSeq(g.change, ";") {
		c.ask(change)
	}
	c.do("SET {t}runs 0", "OK", script, g.after, "GET {t}runs", "1")
	if n := s.wrongGuesses.Load(); n != 1 {
		t.Fatalf("%d wrong guesses", n)
	}
}

func TestWrongGuessesHaveNoEffect(t *testing.T) {
	for name, g := range wrongGuesses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g.run(t)
		})
	}
}

func TestCommitValidatesGuessedKeys(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("MSET {t}a {t}b {t}b old", "OK")
	resume := s.pause("commit", c, train(s, c, "return r('get', r('get', '{t}a'))", "old"))
	s.dial().do("SET {t}b new", "OK")
	resume()
	c.expect("new")
}

// A script reads the ends of the list by their keys, and scans the rest.
func TestScriptReadsALongList(t *testing.T) {
	c := start(t, Config{}).dial()
	c.do("RPUSH l"+strings.Repeat(" a b b", 30), "90")
	for _, command := range []string{"LPOS l a COUNT 0", "LPOS l a RANK -1 COUNT 0", "LPOS l a RANK -2", "LRANGE l 1 50", "LRANGE l 0 -1"} {
		c.do("EVAL "+lua("return redis.call(unpack(ARGV))")+" 1 l "+command, c.ask(command))
	}
}

func TestScriptsGuessOnlyAtTheShardsOfTheirKeys(t *testing.T) {
	s := start(t, Config{})
	c, far := s.dial(), s.keyAt(1)
	script := fmt.Sprintf("EVAL %s 1 %s %s", lua("return redis.call('get', ARGV[1])"), s.keyAt(0), far)
	for range 70 {
		c.do(script, "nil")
	}
	if c.do("SET "+far+" v", "OK", script, "v"); s.wrongGuesses.Load() > 0 {
		t.Error("the script has guessed")
	}
}
