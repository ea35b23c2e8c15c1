package redis

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/redis/internal/command"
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
	case sub == "tracking" && n > 0:
		c.track(args[2:])
	case sub == "caching" && n == 1:
		c.chooseCaching(lower(args[2]))
	case sub == "getredir" && n == 0:
		c.w.Int(c.trackingState().redirectID)
	case sub == "trackinginfo" && n == 0:
		c.trackingInfo()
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
	} else if c.monitoring.Load() {
		flags = "O"
	}
	tracking := c.trackingState()
	if tracking.on {
		flags = strings.TrimPrefix(flags, "N") + tracking.flags()
	}
	l := &c.labels
	l.mu.Lock()
	defer l.mu.Unlock()
	return fmt.Sprintf("id=%d addr=%v laddr=%v name=%s age=%d flags=%s db=%d %s user=%s redir=%d lib-name=%s lib-ver=%s\n",
		c.id, c.sock.RemoteAddr(), c.sock.LocalAddr(), l.name, time.Since(c.began)/time.Second, flags, c.database(),
		c.subscribed.fields(), c.user.Load().Name(), tracking.redirectID, l.libName, l.libVersion)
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
func having(conns []*conn, attribute string, values ...string) []*conn {
	wanted := map[string]bool{}
	for _, v := range values {
		if attribute == "user" { // names differ by case
			wanted[v] = true
		} else {
			wanted[strings.ToLower(v)] = true
		}
	}
	return slices.DeleteFunc(conns, func(c *conn) bool { return !wanted[attributes[attribute](c)] })
}

// hasIssued reports whether an ID is that of a connection of this server, now or earlier. Commands
// about it need no other server.
func (s *server) hasIssued(id string) bool {
	n, _ := command.ParseInt([]byte(id))
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fleet.FirstID < n && n <= s.fleet.FirstID+s.lastID
}

func (c *conn) listClients(args [][]byte) {
	var filter []string
	for _, arg := range args {
		filter = append(filter, string(arg))
	}
	if len(filter) > 0 {
		if filter[0] = lower(args[0]); len(filter) == 1 || attributes[filter[0]] == nil {
			c.w.Error(syntaxError)
			return
		}
	}
	if len(filter) > 0 && filter[0] == "id" && !slices.ContainsFunc(filter[1:], func(id string) bool { return !c.s.hasIssued(id) }) {
		c.w.Verbatim(string(c.s.answerClients(filter)))
	} else if others, err := c.s.askOthers("clients", filter...); err != nil {
		c.w.Error(errorReply(err))
	} else {
		c.w.Verbatim(string(c.s.answerClients(filter)) + string(bytes.Join(others, nil)))
	}
}

// answerClients lists the connections of this server. A filter is an attribute and its values.
func (s *server) answerClients(filter []string) (list []byte) {
	conns := s.connections()
	if len(filter) > 0 {
		conns = having(conns, filter[0], filter[1:]...)
	}
	for _, c := range conns {
		if !c.ending.Load() {
			list = append(list, c.line()...)
		}
	}
	return list
}

func (c *conn) killClients(args [][]byte) {
	byAddress, skipMe := len(args) == 1, true
	if byAddress {
		args, skipMe = [][]byte{[]byte("addr"), args[0]}, false
	}
	var filter []string
	local := false
	for pair := range slices.Chunk(args, 2) {
		switch name := lower(pair[0]); {
		case len(pair) == 2 && name == "skipme" && (lower(pair[1]) == "yes" || lower(pair[1]) == "no"):
			skipMe = lower(pair[1]) == "yes"
		case len(pair) == 2 && attributes[name] != nil:
			value := string(pair[1])
			filter = append(filter, name, value)
			// An address on loopback can exist on other hosts, too, where it is another client.
			local = local || name == "id" && c.s.hasIssued(value) || name == "addr" && len(having(c.s.connections(), name, value)) > 0
		default:
			c.w.Error(syntaxError)
			return
		}
	}
	n, ok := c.s.kill(filter, c, skipMe), true
	if !local {
		var others int64
		others, ok = c.actElsewhere("kill", filter...)
		n += others
	}
	switch {
	case !ok:
	case !byAddress:
		c.w.Int(n)
	case n == 0:
		c.w.Error("ERR No such client")
	default:
		c.w.OK()
	}
}

// kill ends the connections that match a filter of attributes and values in turn, and returns their
// number. me still gets its reply.
func (s *server) kill(filter []string, me *conn, skipMe bool) (n int64) {
	conns := s.connections()
	for pair := range slices.Chunk(filter, 2) {
		conns = having(conns, pair[0], pair[1])
	}
	for _, c := range conns {
		switch {
		case c != me:
			c.kill()
		case skipMe:
			continue
		default:
			c.end()
		}
		n++
	}
	return n
}

func (s *server) answerKill(filter []string) []byte {
	return strconv.AppendInt(nil, s.kill(filter, nil, false), 10)
}

// actElsewhere asks the other servers to do something, and returns the sum of their answers. If
// that fails, it writes the error.
func (c *conn) actElsewhere(topic string, args ...string) (sum int64, ok bool) {
	answers, err := c.s.askOthers(topic, args...)
	if err != nil {
		c.w.Error("UNKNOWN the command may not have taken effect at all Redis servers: " + err.Error())
	}
	for _, answer := range answers {
		n, _ := command.ParseInt(answer)
		sum += n
	}
	return sum, err == nil
}

func (c *conn) unblockClient(args [][]byte) {
	id, reply := string(args[0]), ""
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
	if c.s.hasIssued(id) {
		c.w.Int(c.s.unblock(id, reply))
	} else if n, ok := c.actElsewhere("unblock", id, reply); ok {
		c.w.Int(n)
	}
}

// unblock ends the blocking command of a connection, and returns 1 if there is one.
func (s *server) unblock(id, reply string) (n int64) {
	for _, c := range having(s.connections(), "id", id) {
		if w := c.blockedBy(); w != nil {
			w.unblocked.Store(&reply)
			w.leave()
			n++
		}
	}
	return n
}

func (s *server) answerUnblock(args []string) []byte {
	return strconv.AppendInt(nil, s.unblock(args[0], args[1]), 10)
}
