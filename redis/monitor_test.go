package redis

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/auth/perm"
)

var timeAndAddress = regexp.MustCompile(`^\d+\.\d{6} | 127\.0\.0\.1:\d+`)

// expectShown checks the next lines of a monitor, without times, addresses and quotes.
func (c *testClient) expectShown(lines ...string) {
	c.t.Helper()
	for _, want := range lines {
		line := c.read()
		if got := strings.ReplaceAll(timeAndAddress.ReplaceAllString(line, ""), `"`, ""); got != want {
			c.t.Fatalf("got %.200q, want %.200q", line, want)
		}
	}
}

func TestMonitor(t *testing.T) {
	s := start(t, Config{})
	m, c := s.dial(), s.dial()
	m.do("MULTI", "OK", "MONITOR", "QUEUED", "EXEC", "[ERR MONITOR isn't allowed for DENY BLOCKING client]", "MONITOR", "OK")
	c.all("SET k \\\x01\n\xff", "GET", "CONFIG GET save", "MULTI", "EVAL return(redis.call('incr','n')) 0", "ECHO a", "EXEC")
	m.expectShown(`[0] SET k \\\x01\n\xff`, "[0] MULTI", "[0] EVAL return(redis.call('incr','n')) 0", "[0 lua] incr n", "[0] ECHO a", "[0] EXEC")

	blocked := s.dial()
	blocked.send("BLPOP q 0")
	m.expectShown("[0] BLPOP q 0")
	c.do("RPUSH q x", "1")
	blocked.expect("[q x]")
	c.ask("ECHO " + strings.Repeat("a", maxMonitorLine))
	m.expectShown("[0] RPUSH q x", "[0] ECHO "+strings.Repeat("a", maxMonitorLine-5)+"... (5 more bytes)")

	m.do("GET k", "ERR Replica can't interact with the keyspace", "RESET", "RESET")
	c.do("PING", "PONG")
	m.do("GET n", "1")
}

func TestMonitorShowsTheDatabaseThatAScriptSelects(t *testing.T) {
	const eval = "EVAL redis.call('get','a');redis.call('select',3);redis.call('get','b') 0"
	s := start(t, Config{})
	m, c := s.dial(), s.dial()
	m.do("MONITOR", "OK")
	c.do(eval, "nil", "GET c", "nil")
	m.expectShown("[0] "+eval, "[0 lua] get a")
	m.read() // the SELECT
	m.expectShown("[3 lua] get b", "[0] GET c")
}

func TestAMonitorThatDoesNotReadIsDisconnected(t *testing.T) {
	s := start(t, Config{})
	m, c := s.dial(), s.dial()
	m.do("MONITOR", "OK")
	line := "WAIT 0 " + strings.Repeat("\x01", maxMonitorLine) // MONITOR needs four bytes for each
	for i := 0; i < 3*maxOutput/(4*maxMonitorLine) && s.stats.monitors.active(); i++ {
		c.do(line, notInteger)
	}
	s.await("the end of the monitor", func() bool { return !s.stats.monitors.active() })
}

func TestTheSlowlog(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("CONFIG SET slowlog-max-len 10001", "ERR CONFIG SET failed (possibly related to argument 'slowlog-max-len') - argument must be between 0 and 10000 inclusive",
		"CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 3", "OK", "CLIENT SETNAME me", "OK", "SLOWLOG RESET", "OK")
	newest := func(n int) string {
		return regexp.MustCompile(`\[\d+ \d+ \d+ (\[.*?\]) `+c.LocalAddr().String()+` me\]`).ReplaceAllString(c.ask(fmt.Sprint("SLOWLOG GET ", n)), "$1")
	}
	for _, step := range []struct{ commands, want string }{
		{"SET a 1,GET a,INCR a,INCR b", "[[INCR b] [INCR a] [GET a]]"},
		{"MULTI,GET a,EXEC", "[[GET a] [MULTI] [SLOWLOG GET -1]]"},
		{"CONFIG SET slowlog-max-len 1,DEL" + strings.Repeat(" k", 32), "[[DEL" + strings.Repeat(" k", 30) + " ... (2 more arguments)]]"},
		{"GET " + strings.Repeat("k", 129), "[[GET " + strings.Repeat("k", 128) + "... (1 more bytes)]]"},
		{"CONFIG SET slowlog-log-slower-than -1,SLOWLOG RESET,GET a", "[]"},
	} {
		c.all(strings.Split(step.commands, ",")...)
		if got := newest(-1); got != step.want {
			t.Errorf("after %s: %s", step.commands, got)
		}
	}
	c.do("SLOWLOG LEN", "0", "SLOWLOG GET -2", "ERR count should be greater than or equal to -1",
		"SLOWLOG x", "ERR unknown subcommand 'x'. Try SLOWLOG HELP.", "SLOWLOG LEN 1", "ERR wrong number of arguments for 'slowlog|len' command")
}

// pretend makes a connection record pending commands, as if they had taken some time.
func pretend(s *server, replies string, commands ...string) (run func(took time.Duration)) {
	c := &conn{s: s, measure: measurement{addr: "a"}}
	for _, line := range commands {
		var args [][]byte
		for word := range strings.SplitSeq(line, " ") {
			args = append(args, []byte(word))
		}
		cl, _ := newCall(args)
		c.add(cl)
	}
	return func(took time.Duration) {
		c.w.Buf = c.w.Buf[:0]
		c.begin()
		c.measure.began -= took
		c.w.Buf = append(c.w.Buf, replies...)
		c.finishPending(c.pending)
	}
}

func TestASlowPipelineIsOneEntryAndOneSpike(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("LATENCY LATEST", "[]", "CONFIG SET slowlog-log-slower-than 3600000000 latency-monitor-threshold 3600000", "OK", "SLOWLOG RESET", "OK")
	run := pretend(s.server, "+OK\r\n*1\r\n$9\r\n-ERR a\r\nb\r\n:1\r\n", "SET a 1", "SMEMBERS s", "INCR n")
	run(2 * time.Hour)
	if got := c.ask("SLOWLOG GET"); !regexp.MustCompile(`^\[\[\d+ \d+ 7\d{9} \[SMEMBERS s\] a \]\]$`).MatchString(got) {
		t.Error(got)
	}
	if got := c.ask("LATENCY LATEST"); !regexp.MustCompile(`^\[\[command \d+ 7\d{6} 7\d{6}\]\]$`).MatchString(got) {
		t.Error(got)
	}
	c.do("INFO errorstats", "# Errorstats\r\n", "LATENCY HISTOGRAM incr nothing", "[incr [calls 1 histogram_usec [268435456 1]]]",
		"LATENCY HISTORY other", "[]", "LATENCY HISTORY command", "[[...", "LATENCY GRAPH command", "2...", "LATENCY DOCTOR", "Commands were slow in 1 of...",
		"LATENCY RESET other", "0", "LATENCY RESET", "1", "LATENCY GRAPH command", "ERR No samples available for event 'command'")
}

func TestRecordingAllocatesNothing(t *testing.T) {
	s := &server{began: time.Now()}
	s.stats.init()
	s.stats.slowlog.resize(1)
	run := pretend(s, "+OK\r\n$1\r\n1\r\n", "SET a "+strings.Repeat("v", 1000), "GET a")
	for _, took := range []time.Duration{0, time.Second} {
		run(took)
		if n := testing.AllocsPerRun(100, func() { run(took) }); n > 0 {
			t.Errorf("%v allocations for commands that take %v", n, took)
		}
	}
}

func init() {
	permissionScenarios["redis-monitor-outlives-right"] = func(s *usersServer, root, ann *testClient) {
		s.grant("ann", perm.All)
		ann.do("MONITOR", "OK")
		root.do("GET x/a", "nil")
		ann.expectShown("[0] GET x/a")
		s.grant("ann", annsPermissions)
		root.do("GET x/secret", "nil")
		ann.expect("closed")
	}
	permissionScenarios["redis-password-shown"] = func(s *usersServer, root, _ *testClient) {
		m := s.dial()
		root.do("CONFIG SET slowlog-log-slower-than 0", "OK")
		m.do("MONITOR", "OK")
		root.all("AUTH secret", "AUTH default secret", "HELLO 2 SETNAME auth AUTH default secret", "HELLO 2 AUHT default secret", "HELLO secret",
			"ACL SETUSER bob >secret", "CONFIG SET slowlog-max-len 99 requirepass secret")
		m.expectShown("[0] AUTH (redacted)", "[0] AUTH (redacted) (redacted)", "[0] HELLO 2 SETNAME auth (redacted) (redacted) (redacted)",
			"[0] HELLO 2 (redacted) (redacted) (redacted)", "[0] HELLO (redacted)", "[0] ACL SETUSER (redacted) (redacted)")
		if log := root.ask("SLOWLOG GET -1"); strings.Contains(log, "secret") || !strings.Contains(log, "[CONFIG SET slowlog-max-len 99 (redacted) (redacted)]") {
			s.t.Fatal(log)
		}
	}
	permissionScenarios["redis-keys-counted-for-all"] = func(s *usersServer, root, ann *testClient) {
		root.do("SET x/a 1", "OK", "INFO keyspace", "# Keyspace\r\ndb0:keys=1,...")
		ann.do("INFO keyspace", "# Keyspace\r\n")
		s.grant("ann", perm.Permissions{Read: []string{""}})
		ann.do("INFO keyspace", "# Keyspace\r\ndb0:keys=1,...")
	}
}

func TestHelpNamesAllSubcommands(t *testing.T) {
	c := start(t, Config{}).dial()
	for _, name := range []string{"latency", "object", "slowlog", "xgroup", "xinfo"} {
		help := c.ask(name + " help")
		for word := range strings.FieldsSeq(strings.ToUpper(name + " " + subcommands[name])) {
			if !regexp.MustCompile(`\b` + word + `\b`).MatchString(help) {
				t.Errorf("no %s in %s", word, help)
			}
		}
	}
}
