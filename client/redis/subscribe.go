package redis

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/anodekv/anode/client/redis/internal/command"
)

// maxSubscribed bounds the memory of the subscriptions of one connection.
const maxSubscribed = 16 << 20

// subscriptionKind says what the name of a subscription is.
type subscriptionKind int

const (
	channels subscriptionKind = iota
	patterns
)

// subscriptions are those of one connection.
type subscriptions struct {
	names [2]map[string]bool
	bytes int
	// Other goroutines read these.
	count atomic.Int64
	resp3 atomic.Bool
}

// onlyListens reports whether the client could not tell replies from messages.
func (c *conn) onlyListens() bool { return !c.w.RESP3 && c.subscribed.count.Load() > 0 }

func (c *conn) setRESP3(on bool) {
	c.w.RESP3 = on
	c.subscribed.resp3.Store(on)
}

func (k subscriptionKind) subscribe(c *conn, args [][]byte) {
	own, p := &c.subscribed, &c.s.pubsub
	size := own.bytes
	for _, name := range args[1:] {
		if size += len(name) + overhead; len(name) > maxChannel || size > maxSubscribed {
			c.w.Error(fmt.Sprintf("ERR a channel or pattern has at most %d bytes, and all of a client %d", maxChannel, maxSubscribed))
			return
		}
	}
	now, err := c.s.stamp()
	if err != nil {
		c.w.Error(errorReply(err))
		return
	}
	if own.names[k] == nil {
		own.names[k] = map[string]bool{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, arg := range args[1:] {
		if name := string(arg); !own.names[k][name] {
			if p.byName[k][name] == nil {
				p.byName[k][name] = subscribers{}
			}
			p.byName[k][name][c], own.names[k][name] = now, true
			own.bytes += len(name) + overhead
			own.count.Add(1)
		}
		c.confirm(args[0], arg)
	}
	c.s.startWatches(now)
	c.out.push(c.w.Buf) // before the first message
	c.w.Buf = c.w.Buf[:0]
}

func (k subscriptionKind) unsubscribe(c *conn, args [][]byte) {
	names := args[1:]
	if len(names) == 0 {
		for _, name := range slices.Sorted(maps.Keys(c.subscribed.names[k])) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		c.confirm(args[0], nil)
	}
	for _, name := range names {
		k.remove(c, string(name))
		c.confirm(args[0], name)
	}
	c.flush() // CLIENT REPLY OFF does not apply to confirmations
}

func (c *conn) confirm(cmd, name []byte) {
	c.w.Push(3)
	c.w.BulkString(lower(cmd))
	c.w.BulkOrNull(name)
	c.w.Int(c.subscribed.count.Load())
}

func (k subscriptionKind) remove(c *conn, name string) {
	own, p := &c.subscribed, &c.s.pubsub
	if !own.names[k][name] {
		return
	}
	delete(own.names[k], name)
	own.bytes -= len(name) + overhead
	own.count.Add(-1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.byName[k][name], c); len(p.byName[k][name]) == 0 {
		delete(p.byName[k], name)
	}
	p.stopIfEmpty()
}

func (c *conn) unsubscribeAll() {
	for k, names := range c.subscribed.names {
		for name := range names {
			subscriptionKind(k).remove(c, name)
		}
	}
}

// pubsub answers PUBSUB, about the subscribers of this server.
func (c *conn) pubsub(args [][]byte) {
	p := &c.s.pubsub
	p.mu.Lock()
	defer p.mu.Unlock()
	switch sub, rest := lower(args[1]), args[2:]; {
	case sub == "channels" && len(rest) == 1 && len(rest[0]) > maxChannel:
		c.w.Error(fmt.Sprintf("ERR a pattern has at most %d bytes", maxChannel))
	case sub == "channels" && len(rest) <= 1:
		c.w.Strings(slices.DeleteFunc(slices.Sorted(maps.Keys(p.byName[channels])), func(name string) bool {
			return !mayListen(c.user.Load(), name) || len(rest) == 1 && !command.Match(string(rest[0]), name)
		}))
	case sub == "numsub":
		c.w.Array(2 * len(rest))
		for _, name := range rest {
			c.w.Bulk(name)
			c.w.Int(int64(len(p.byName[channels][string(name)])))
		}
	case sub == "numpat" && len(rest) == 0:
		c.w.Int(int64(len(p.byName[patterns])))
	default:
		c.unknownSubcommand(args)
	}
}
