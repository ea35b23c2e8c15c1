package script

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// numbered repeats an item n times, with a number in the place of each "@".
func numbered(item string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(item, "@", fmt.Sprint(i)))
	}
	return b.String()
}

// nestedScopes returns functions inside each other with 150 variables each. The innermost uses all.
func nestedScopes(levels int) string {
	var head, uses string
	for level := range levels {
		names := numbered(fmt.Sprintf(",v%d_@", level), 150)[1:]
		head, uses = head+"local "+names+" return function() ", uses+"f("+names+") "
	}
	return head + uses + strings.Repeat(" end", levels)
}

// costly has a script of each kind that takes seconds or hundreds of megabytes to compile, and
// the reason for its refusal.
var costly = map[string][2]string{
	"parentheses":        {strings.Repeat("(", 250_000), "syntax levels"},
	"closed parentheses": {"return " + strings.Repeat("(", 120_000) + "1" + strings.Repeat(")", 120_000), "syntax levels"},
	"unary operators":    {"return " + strings.Repeat("#", 250_000), "syntax levels"},
	"powers":             {"return " + strings.Repeat("f(1,2)^", 35_000), "syntax levels"},
	"blocks":             {strings.Repeat("do ", 80_000), "syntax levels"},
	"functions":          {"return {" + strings.Repeat("function()end,", 4_000) + "}", "too many functions"},
	"loops of closures":  {strings.Repeat(strings.Repeat("repeat ", 30)+"f(function()end)"+strings.Repeat("until 1 ", 30), 100), "too many functions"},
	"constants":          {numbered("f(@)", 30_000), "too complex"},
	"methods":            {numbered("f:m@()", 24_000), "too complex"},
	"keys of a table":    {"return {" + strings.Repeat("1,", 40_000) + "}", "too complex"},
	"computed constants": {strings.Repeat("f(0/0)", 30_000), "too complex"},
	"malformed numbers":  {strings.Repeat("f(1e )", 30_000), "too complex"},
	"long sums":          {strings.Repeat("f(x"+strings.Repeat("+1", 900)+")", 100), "too complex"},
	"long chains":        {strings.Repeat("f(x"+strings.Repeat("..x", 900)+")", 80), "too complex"},
	"captured variables": {nestedScopes(100), "too complex"},
}

// compileCostly returns what is wrong about the refusal of a costly script.
func compileCostly(kind string) string {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := compile(costly[kind][0])
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) >> 20; err == nil || !strings.Contains(err.Error(), costly[kind][1]) || used > 100 {
		return fmt.Sprintf("%s: %.100v, after %d MiB", kind, err, used)
	}
	return ""
}

func TestCostlyScriptsAreRefused(t *testing.T) {
	for kind := range costly {
		if why := compileCostly(kind); why != "" {
			t.Error(why)
		}
	}
	expectStop(t, "local _, why = loadstring(string.rep('(', 250000)) return why", "syntax levels")
}

func TestLargeScriptsCompile(t *testing.T) {
	helper := `local function helper@(key, id, options)
		local job = key .. ":" .. id .. ":@"
		for i = 1, #options do
			if rcall("HEXISTS", job, options[i]) == 1 and not options.skip then
				rcall("ZADD", job, -(tonumber(options[i]) * 0x1000 + i - 1), cjson.encode({id = id, at = @}))
			elseif i > 2 then break end
		end
		return helper0(job, id, options) end ` + strings.Repeat("rcall('XADD', KEYS[1], '*', 'event', ARGV[@ + 1]) ", 15)
	for name, source := range map[string]string{
		"a library":  "local rcall = redis.call " + numbered(helper, 190),
		"a table":    "return {" + numbered("'word@',", 5000) + "}",
		"branches":   "local x if x then " + numbered("elseif x == @ then return -@ ", 900) + "end",
		"statements": "local a " + strings.Repeat("a = -a .. #a ", 5000),
	} {
		if _, err := compile(source); err != nil {
			t.Errorf("%s of %d bytes: %v", name, len(source), err)
		}
	}
}

func TestLargeScriptsTakeTurns(t *testing.T) {
	for range cap(compiling) {
		compiling <- struct{}{}
	}
	done := make(chan error, 1)
	go func() {
		_, err := compile(strings.Repeat(" ", smallSource+1))
		done <- err
	}()
	expectReply(t, "return 1", ":1") // a small one does not wait
	for range 100 {
		runtime.Gosched()
	}
	early := len(done) > 0
	for range cap(compiling) {
		<-compiling
	}
	if err := <-done; early && err == nil || len(compiling) != 0 {
		t.Errorf("before its turn: %v; %d turns are not given back", early, len(compiling))
	}
}
