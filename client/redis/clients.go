package redis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/client/redis/internal/command"
)

// maxLabel bounds the name of a client, and the name and version of its library.
const maxLabel = 1024

// labels is what a client says about itself.
type labels struct {
	mu                        sync.Mutex // the connection itself reads without it
	name, libName, libVersion string
}

// setLabel sets a field of c.labels. If the text is invalid, it writes the error.
func (c *conn) setLabel(label *string, text []byte) bool {
	switch {
	case len(text) > maxLabel:
		c.w.Error(fmt.Sprintf("ERR a client name has at most %d bytes", maxLabel))
		return false
	case slices.ContainsFunc(text, func(b byte) bool { return b <= ' ' || b > '~' }):
		c.w.Error("ERR Client names cannot contain spaces, newlines or special characters.")
		return false
	}
	c.labels.mu.Lock()
	defer c.labels.mu.Unlock()
	*label = string(text)
	return true
}

func (c *conn) client(args [][]byte) {
	var label *string
	switch sub, n := lower(args[1]), len(args)-2; {
	case sub == "id" && n == 0:
		c.w.Int(c.id)
	case sub == "getname" && n == 0 && c.labels.name == "":
		c.w.Null()
	case sub == "getname" && n == 0:
		c.w.BulkString(c.labels.name)
	case sub == "setname" && n == 1:
		label = &c.labels.name
	case sub == "setinfo" && n == 2 && lower(args[2]) == "lib-name":
		label = &c.labels.libName
	case sub == "setinfo" && n == 2 && lower(args[2]) == "lib-ver":
		label = &c.labels.libVersion
	case sub == "info" && n == 0:
		c.w.Verbatim(c.line())
	case sub == "reply" && n == 1:
		c.setReplies(lower(args[2]))
	case sub == "list":
		c.listClients(args[2:])
	case sub == "kill" && n > 0:
		c.killClients(args[2:])
	case sub == "unblock" && (n == 1 || n == 2):
		c.unblockClient(args[2:])
	case (sub == "no-evict" || sub == "no-touch") && n == 1: // nothing is ever evicted
		c.w.OK()
	default:
		c.unknownSubcommand(args)
	}
	if label != nil && c.setLabel(label, args[len(args)-1]) {
		c.w.OK()
	}
}

// replyMode is the setting of CLIENT REPLY.
type replyMode uint8

const (
	repliesOn replyMode = iota
	repliesOff
	skipNextReply
	skipThisReply
)

func (c *conn) setReplies(mode string) {
	c.flush() // so that dropReply keeps earlier replies
	switch {
	case mode == "on":
		c.replies = repliesOn
		c.w.OK()
	case mode == "off":
		c.replies = repliesOff
	case mode != "skip":
		c.w.Error(syntaxError)
	case c.replies != repliesOff:
		c.replies = skipNextReply
	}
}

// dropReply finishes the last command without a reply.
func (c *conn) dropReply() {
	c.runPending()
	c.w.Buf = c.w.Buf[:0]
	switch c.replies {
	case skipNextReply:
		c.replies = skipThisReply
	case skipThisReply:
		c.replies = repliesOn
	}
}

// blockedBy returns the command that blocks the connection, or nil.
func (c *conn) blockedBy() *waiter {
	if w := c.waiter.Load(); w != nil && !w.leaving.Load() {
		return w
	}
	return nil
}

// line returns the connection's line in CLIENT LIST.
func (c *conn) line() string {
	flags := "N"
	if c.blockedBy() != nil {
		flags = "b"
	} else if c.subscribed.count.Load() > 0 {
		flags = "P"
	}
	l := &c.labels
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("id=%d addr=%v laddr=%v name=%s age=%d flags=%s db=0 user=%s lib-name=%s lib-ver=%s\n",
		c.id, c.sock.RemoteAddr(), c.sock.LocalAddr(), l.name, time.Since(c.began)/time.Second, flags, c.user.Load().Name(), l.libName, l.libVersion)
}

// attributes are what CLIENT LIST and CLIENT KILL select connections by.
var attributes = map[string]func(*conn) string{
	"id":    func(c *conn) string { return strconv.FormatInt(c.id, 10) },
	"addr":  func(c *conn) string { return c.sock.RemoteAddr().String() },
	"laddr": func(c *conn) string { return c.sock.LocalAddr().String() },
	"user":  func(c *conn) string { return c.user.Load().Name() },
	"type": func(c *conn) string {
		if c.subscribed.count.Load() > 0 {
			return "pubsub"
		}
		return "normal"
	},
}

// having returns the connections whose attribute has one of the values.
func having(conns []*conn, attribute string, values ...[]byte) []*conn {
	wanted := map[string]bool{}
	for _, v := range values {
		if attribute == "user" { // names differ by case
			wanted[string(v)] = true
		} else {
			wanted[lower(v)] = true
		}
	}
	return slices.DeleteFunc(conns, func(c *conn) bool { return !wanted[attributes[attribute](c)] })
}

func (c *conn) listClients(filter [][]byte) {
	conns := c.s.connections()
	if len(filter) > 0 {
		if len(filter) == 1 || attributes[lower(filter[0])] == nil {
			c.w.Error(syntaxError)
			return
		}
		conns = having(conns, lower(filter[0]), filter[1:]...)
	}
	var b strings.Builder
	for _, other := range conns {
		if !other.ending.Load() {
			b.WriteString(other.line())
		}
	}
	c.w.Verbatim(b.String())
}

func (c *conn) killClients(filter [][]byte) {
	conns, byAddress, skipMe := c.s.connections(), len(filter) == 1, true
	if byAddress {
		filter, skipMe = [][]byte{[]byte("addr"), filter[0]}, false
	}
	for pair := range slices.Chunk(filter, 2) {
		switch name := lower(pair[0]); {
		case len(pair) == 2 && name == "skipme" && (lower(pair[1]) == "yes" || lower(pair[1]) == "no"):
			skipMe = lower(pair[1]) == "yes"
		case len(pair) == 2 && attributes[name] != nil:
			conns = having(conns, name, pair[1])
		default:
			c.w.Error(syntaxError)
			return
		}
	}
	conns = slices.DeleteFunc(conns, func(other *conn) bool { return skipMe && other == c })
	for _, other := range conns {
		if other == c {
			c.end()
		} else {
			other.kill()
		}
	}
	switch {
	case !byAddress:
		c.w.Int(int64(len(conns)))
	case len(conns) == 0:
		c.w.Error("ERR No such client")
	default:
		c.w.OK()
	}
}

func (c *conn) unblockClient(args [][]byte) {
	reply := ""
	switch _, valid := command.ParseInt(args[0]); {
	case !valid:
		c.w.Error(notInteger)
		return
	case len(args) == 2 && lower(args[1]) == "error":
		reply = "UNBLOCKED client unblocked via CLIENT UNBLOCK"
	case len(args) == 2 && lower(args[1]) != "timeout":
		c.w.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	var w *waiter
	for _, other := range having(c.s.connections(), "id", args[0]) {
		if w = other.blockedBy(); w != nil {
			w.unblocked.Store(&reply)
			w.leave()
		}
	}
	c.w.Bit(w != nil)
}
