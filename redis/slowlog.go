package redis

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/resp"
)

const (
	defaultSlowerThan  = 10_000 // microseconds
	defaultSlowEntries = 128
	// An entry has at most slowArgs arguments of slowArgBytes each. So maxSlowEntries take about
	// 60 MB at worst.
	slowArgs       = 32
	slowArgBytes   = 128
	maxSlowEntries = 10_000
)

func integerSetting(initial, lowest, highest int64, apply func(*server, int64)) sharedSetting {
	return sharedSetting{
		initial: strconv.FormatInt(initial, 10),
		parse: func(value string) (canonical, problem string) {
			switch n, ok := command.ParseInt([]byte(value)); {
			case !ok:
				return "", "argument couldn't be parsed into an integer"
			case n < lowest || n > highest:
				return "", fmt.Sprintf("argument must be between %d and %d inclusive", lowest, highest)
			}
			return value, ""
		},
		apply: func(s *server, value string) error {
			n, err := strconv.ParseInt(value, 10, 64)
			if err == nil {
				apply(s, min(max(n, lowest), highest))
			}
			return err
		},
	}
}

// slowlog has the latest slow commands of a server. On a busy cluster all commands can be slow, so
// a new entry reuses the memory of the one that it replaces.
type slowlog struct {
	slowerThan atomic.Int64 // in microseconds; -1 turns the log off

	mu sync.Mutex
	// entries is a ring of at most size parts of the reply to SLOWLOG GET.
	entries      [][]byte
	oldest, size int
	nextID       int64
}

func (l *slowlog) isSlow(took time.Duration) bool {
	limit := l.slowerThan.Load()
	return limit >= 0 && took.Microseconds() >= limit
}

func (c *conn) logIfSlow(cl *call, took time.Duration) {
	l := &c.s.stats.slowlog
	if !l.isSlow(took) || cl.name() == "exec" {
		return
	}
	args, addr, now := withoutSecrets(cl), c.peer(), time.Now().Unix()
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.oldest
	switch {
	case l.size == 0:
		return
	case len(l.entries) < l.size:
		at, l.entries = len(l.entries), append(l.entries, nil)
	default:
		l.oldest = (l.oldest + 1) % l.size
	}
	var scratch [2 * slowArgBytes]byte
	w := resp.Writer{Buf: l.entries[at][:0]}
	w.Array(6)
	w.Int(l.nextID)
	w.Int(now)
	w.Int(took.Microseconds())
	w.Array(min(len(args), slowArgs))
	for i, arg := range args[:min(len(args), slowArgs)] {
		if i == slowArgs-1 && len(args) > slowArgs {
			w.Bulk(moreArguments(len(args) - i))
		} else {
			w.Bulk(shortened(scratch[:0], arg, slowArgBytes))
		}
	}
	w.BulkString(addr)
	w.BulkString(c.labels.name)
	l.entries[at], l.nextID = w.Buf, l.nextID+1
}

// resize keeps the newest entries.
func (l *slowlog) resize(size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	inOrder := slices.Concat(l.entries[l.oldest:], l.entries[:l.oldest])
	l.entries, l.oldest, l.size = slices.Delete(inOrder, 0, max(len(inOrder)-size, 0)), 0, size
}

func (c *conn) slowlog(args [][]byte) {
	l := &c.s.stats.slowlog
	l.mu.Lock()
	defer l.mu.Unlock()
	switch sub := c.subcommandOf(args, map[string]int{"get": -2, "len": 2, "reset": 2}); {
	case sub == "get" && len(args) > 3:
		c.w.Error(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try SLOWLOG HELP.", args[1]))
	case sub == "get":
		l.write(&c.w, args[2:])
	case sub == "len":
		c.w.Int(int64(len(l.entries)))
	case sub == "reset":
		l.entries, l.oldest = nil, 0
		c.w.OK()
	case sub == "help":
		c.w.Lines("SLOWLOG <subcommand> shows the slow commands of this server:",
			"GET [<count>]", "    The newest entries: 10 by default, and all for -1.",
			"LEN", "    The number of entries.", "RESET", "    Deletes all entries.", "HELP", "    This text.")
	}
}

// write answers SLOWLOG GET. The caller holds the mutex.
func (l *slowlog) write(w *resp.Writer, count [][]byte) {
	wanted, ok := int64(10), true
	if len(count) > 0 {
		wanted, ok = command.ParseInt(count[0])
	}
	if !ok || wanted < -1 {
		w.Error("ERR count should be greater than or equal to -1")
		return
	}
	n := len(l.entries)
	if wanted == -1 || wanted > int64(n) {
		wanted = int64(n)
	}
	w.Array(int(wanted))
	for i := range int(wanted) {
		w.Buf = append(w.Buf, l.entries[(l.oldest+n-1-i)%n]...)
	}
}

// subcommandOf returns the subcommand in lower case, or writes the error and returns "".
func (c *conn) subcommandOf(args [][]byte, arities map[string]int) string {
	sub, refusal := command.Subcommand(args, arities)
	if refusal != "" {
		c.w.Error(refusal)
	}
	return sub
}
