package redis

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// maxMonitorLine bounds the bytes of arguments that MONITOR shows of one command.
const maxMonitorLine = 1 << 20

// monitors has the connections that have sent MONITOR. Sending never waits for a client: one that
// falls too far behind is disconnected, like a subscriber.
type monitors struct {
	count atomic.Int64
	mu    sync.Mutex
	conns []*conn
}

func (m *monitors) active() bool { return m.count.Load() > 0 }

func (c *conn) monitor([][]byte) {
	switch m := &c.s.stats.monitors; {
	case c.measure.inExec:
		c.w.Error("ERR MONITOR isn't allowed for DENY BLOCKING client")
	case !c.monitoring.Swap(true): // Redis does not answer a second MONITOR
		c.w.OK()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.conns = append(m.conns, c)
		m.count.Add(1)
		c.out.push(c.w.Buf) // before the first line
		c.w.Buf = c.w.Buf[:0]
	}
}

func (c *conn) stopMonitoring() {
	if m := &c.s.stats.monitors; c.monitoring.Swap(false) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.conns = slices.DeleteFunc(m.conns, func(other *conn) bool { return other == c })
		m.count.Add(-1)
	}
}

// send sends a result of monitorLine to all monitors. It ends those that have lost their right.
func (m *monitors) send(line []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	line = fmt.Appendf(nil, "+%d.%06d %s\r\n", now.Unix(), now.Nanosecond()/1000, line)
	for _, c := range m.conns {
		if c.user.Load().Limited() {
			c.end()
		} else {
			c.out.push(line)
		}
	}
}

// isShown reports whether MONITOR shows a command. Like Redis, it leaves out those of operators.
func isShown(name string) bool {
	parent, _, _ := strings.Cut(name, "|")
	return !slices.Contains([]string{"config", "latency", "monitor", "role", "slowlog"}, parent) &&
		!slices.Contains([]string{"client|kill", "client|list", "client|no-evict", "client|unblock"}, name)
}

// monitorLine returns the line about a command, without its time.
func monitorLine(db encoding.DB, source string, args [][]byte) []byte {
	line, room := fmt.Appendf(nil, "[%d %s]", db, source), maxMonitorLine
	for i, arg := range args {
		if room <= 0 {
			return appendQuoted(line, moreArguments(len(args)-i))
		}
		line, room = appendQuoted(line, shortened(nil, arg, room)), room-len(arg)-1
	}
	return line
}

func moreArguments(n int) []byte { return fmt.Appendf(nil, "... (%d more arguments)", n) }

// shortened returns at most limit bytes of an argument, with a note about the others. It may use
// the memory of scratch.
func shortened(scratch, arg []byte, limit int) []byte {
	if len(arg) <= limit {
		return arg
	}
	scratch = append(append(scratch, arg[:limit]...), "... ("...)
	return append(strconv.AppendInt(scratch, int64(len(arg)-limit), 10), " more bytes)"...)
}

// appendQuoted appends a space and an argument, in the notation that redis-cli reads.
func appendQuoted(line, arg []byte) []byte {
	const special, letters, digits = "\\\"\n\r\t\a\b", `\"nrtab`, "0123456789abcdef"
	line = append(line, ' ', '"')
	for _, b := range arg {
		if b >= ' ' && b <= '~' && b != '\\' && b != '"' {
			line = append(line, b)
		} else if i := strings.IndexByte(special, b); i >= 0 {
			line = append(line, '\\', letters[i])
		} else {
			line = append(line, '\\', 'x', digits[b>>4], digits[b&15])
		}
	}
	return append(line, '"')
}

// withoutSecrets returns the arguments of a command as MONITOR and SLOWLOG may show them. Of a
// command that can carry a password it keeps only what is known to be none, so that a misspelled
// command gives nothing away either.
func withoutSecrets(cl *call) [][]byte {
	args := cl.args
	is := func(i int, word string) bool { return i > 0 && bytes.EqualFold(args[i], []byte(word)) }
	var harmless func(i int) bool
	switch name := cl.name(); {
	case name == "auth":
		harmless = func(int) bool { return false }
	case name == "acl":
		harmless = func(i int) bool { return i == 1 }
	case name == "hello":
		harmless = func(i int) bool {
			credential := is(i-1, "auth") || is(i-2, "auth")
			return !credential && (i == 1 && len(args[i]) == 1 || is(i, "auth") || is(i, "setname") || is(i-1, "setname"))
		}
	case name == "config" && !is(1, "get"):
		isSetting := func(i int) bool { return i%2 == 0 && sharedSettings[lower(args[i])].parse != nil }
		harmless = func(i int) bool { return i <= 2 || isSetting(i) || isSetting(i-1) }
	default:
		return args
	}
	shown := slices.Clone(args)
	for i := 1; i < len(args); i++ {
		if !harmless(i) {
			shown[i] = redacted
		}
	}
	return shown
}

var redacted = []byte("(redacted)")
