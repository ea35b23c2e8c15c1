package redis

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/redis/internal/resp"
)

// lua makes one argument of a script.
func lua(source string) string { return strings.ReplaceAll(source, " ", "\t") }

var scriptError = regexp.MustCompile(`^(-\w+) .*\r\n$`)

// rawReply returns the bytes of the reply to a script. Of an error it returns only the code.
func (c *testClient) rawReply(source string) (reply string) {
	var w resp.Writer
	w.Strings([]string{"EVAL", source, "1", "key", "3", "text"})
	_, _ = c.Write(append(w.Buf, encode("ECHO the-end")...)) // the read fails, too
	for end := false; !end; {
		line, err := c.r.ReadString('\n')
		if err != nil {
			c.t.Fatal(err)
		}
		reply, end = strings.CutSuffix(reply+line, "$7\r\nthe-end\r\n")
	}
	return scriptError.ReplaceAllString(reply, "$1")
}

// The expected replies were recorded from Redis 7.0. To record them again, set RECORD_FROM_REDIS to
// the address of an empty one.
func TestScriptsReplyAsInRedis(t *testing.T) {
	const recorded = "testdata/scripts.replies"
	file, err := os.ReadFile("testdata/scripts.lua")
	if err != nil {
		t.Fatal(err)
	}
	sources := regexp.MustCompile(`(?m)^[^-\n].*`).FindAllString(string(file), -1)
	replies := func(c *testClient) (all []string) {
		for _, hello := range []string{"HELLO 2", "HELLO 3"} {
			c.ask(hello)
			for _, source := range sources {
				all = append(all, strconv.QuoteToASCII(c.rawReply(source)))
			}
		}
		return all
	}
	if addr, _ := net.ResolveTCPAddr("tcp", os.Getenv("RECORD_FROM_REDIS")); addr != nil && addr.Port != 0 {
		if err := os.WriteFile(recorded, []byte(strings.Join(replies(dial(t, addr)), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	file, err = os.ReadFile(recorded)
	want := strings.Split(strings.TrimSpace(string(file)), "\n")
	if err != nil || len(want) != 2*len(sources) {
		t.Fatalf("%d replies for %d scripts, %v", len(want), len(sources), err)
	}
	for i, got := range replies(start(t, Config{}).dial()) {
		if got != want[i] {
			t.Errorf("RESP%d: %s\n got %s\nwant %s", 2+i/len(sources), sources[i%len(sources)], got, want[i])
		}
	}
}

func TestScriptCommands(t *testing.T) {
	const sha = "e81d12a41d80d6cab6be0af84e71665e928c2f7e"
	set := lua("return redis.call('set', KEYS[1], ARGV[1])")
	start(t, Config{}).dial().do(
		"EVALSHA "+sha+" 1 k 1", "NOSCRIPT...",
		"MULTI", "OK", "SCRIPT LOAD "+set, "QUEUED", "EVALSHA "+sha+" 1 k 1", "QUEUED", "INCR k", "QUEUED", "EXEC", "["+sha+" OK 2]",
		"EVALSHA_RO "+sha+" 1 k 3", "ERR Write commands...",
		"EVAL "+lua("#!lua flags=no-writes\n")+set+" 1 k 3", "ERR Write commands...",
		"EVAL_RO "+lua("return redis.call('get', 'k')")+" 0", "2",
		"EVAL return 2 k", "ERR Number of keys...",
		"COMMAND GETKEYS EVAL return 2 a b c", "[a b]",
		"SCRIPT EXISTS "+sha+" other", "[1 0]", "SCRIPT FLUSH", "OK", "SCRIPT EXISTS "+sha, "[0]",
	)
}

// Two servers run a script on keys of two shards, which it does not declare. It is retried after a
// conflict, and only the last attempt has an effect.
func TestScriptsAreTransactions(t *testing.T) {
	s := start(t, Config{})
	a, b := s.keyAt(0), s.keyAt(1)
	count := "EVAL " + lua(`local n = (redis.call('get', ARGV[1]) or 0) + 1
		redis.call('set', ARGV[1], n) redis.call('publish', 'runs', n)
		return redis.call('incr', ARGV[2]) - n`) + " 0 " + a + " " + b
	one, other, listener := s.dial(), s.another().dial(), s.dial()
	listener.do("SUBSCRIBE runs", "[subscribe runs 1]")
	for range 20 {
		one.send(count)
		other.send(count)
		one.expect("0")
		other.expect("0")
	}
	one.do("MGET "+a+" "+b, "[40 40]")
	for i := range 40 {
		listener.expect(fmt.Sprintf("[message runs %d]", i+1))
	}
}

// A script that is stopped has no effect, and the other commands of its batch have theirs.
func TestStoppedScriptHasNoEffect(t *testing.T) {
	var log lineCounter
	c := start(t, Config{ScriptTimeout: 50 * time.Millisecond, Log: slog.New(slog.NewTextHandler(&log, nil))}).dial()
	c.send("INCR n", "EVAL "+lua("redis.call('incr', 'n') while true do end")+" 0", "INCR n", "INCR n")
	c.expect("1", "ERR the script was stopped...", "2", "3")
	if runs := log.Load(); runs != 1 {
		t.Errorf("the script was stopped %d times", runs)
	}
}

type lineCounter struct{ atomic.Int32 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
}

// Laravel hides the error of a script that moves too many jobs, so the log must show it.
func TestScriptThatWritesTooMuchIsLogged(t *testing.T) {
	s := startWithUsers(t, Config{})
	s.dial().do("EVAL "+lua("for i = 1, 17 do redis.call('rpush', KEYS[1], ARGV[1]) end")+" 1 jobs "+strings.Repeat("x", 1<<20), "ERR command exceeds...", "LLEN jobs", "0")
	s.expectLog("a script has failed", "key=jobs")
}
