package redis

import (
	"strings"
	"testing"
)

// A job must not get lost between its pop and a command that Redis would have run.
func TestALimitThatRedisLacksUndoesEverything(t *testing.T) {
	c, long := start(t, Config{}).dial(), strings.Repeat("k", 4097)
	c.do("RPUSH q job", "1", "SET v "+long, "OK")
	afterPop := func(source string) string { return "EVAL " + lua("redis.call('lpop', KEYS[1]) "+source) + " 1 q" }
	for _, line := range []string{
		"SET " + long + " v", "SADD " + long[2:] + " a", "SETRANGE v 9000000 x", "SETBIT v 99000000 1", "LCS v v",
		"PUBLISH " + long + " m", "XGROUP CREATE x " + long + " 0 MKSTREAM",
	} {
		c.do("MULTI", "OK", "LPOP q", "QUEUED", line, "QUEUED", "EXEC", "ERR ...", "LLEN q", "1")
		c.do(afterPop("pcall(redis.pcall, unpack(ARGV))")+" "+line, "ERR ...", "LLEN q", "1")
		c.send("SET a 1", line, "GETDEL a") // a pipeline is not atomic
		c.expect("OK", "ERR ...", "1")
	}
	for _, source := range []string{
		"redis.call('pfadd', 'h', 1)", "coroutine.wrap(type)", "cjson.new()", "redis.acl_check_cmd('get', 'k')",
		"local function f(n) return n > 0 and 1 + f(n - 1) or 0 end pcall(f, 5000)",
		"local function f(n) return n > 0 and pcall(f, n - 1) end f(50)",
		"string.find('a', ('b?'):rep(5000))", "loadstring((' '):rep(1e6))",
	} {
		c.do(afterPop(source), "ERR ...", "LLEN q", "1")
	}
	c.do("MULTI", "OK", "LPOP q", "QUEUED", "EVAL "+strings.Repeat("-", 1<<20)+" 0", "ERR ...", "EXEC", "EXECABORT ...")
	c.do(afterPop("redis.call('incr', 'v')"), "ERR value is not an integer...", "LLEN q", "0")
}
