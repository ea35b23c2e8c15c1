package redis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/fleet"
)

// maxSubscribed bounds the memory of the subscriptions of one connection.
const maxSubscribed = 16 << 20

// subscriptionKind says what the name of a subscription is. Servers tell each other these values.
type subscriptionKind fleet.Kind

const (
	channels subscriptionKind = iota
	patterns
	shardChannels
	kinds // their number
)

// subscriptions are those of one connection.
type subscriptions struct {
	names [kinds]map[string]bool
	bytes int
	// Other goroutines read these.
	count  atomic.Int64
	byKind [kinds]atomic.Int64
	resp3  atomic.Bool
	// While a subscription waits for its confirmation, messages wait in held. The mutex of pubsub
	// protects both.
	holding bool
	held    []byte
}

// fields returns the numbers of subscriptions as CLIENT LIST shows them.
func (s *subscriptions) fields() string {
	return fmt.Sprintf("sub=%d psub=%d ssub=%d", s.byKind[channels].Load(), s.byKind[patterns].Load(), s.byKind[shardChannels].Load())
}

// onlyListens reports whether the client could not tell replies from messages.
func (c *conn) onlyListens() bool { return !c.w.RESP3 && c.subscribed.count.Load() > 0 }

func (c *conn) setRESP3(on bool) {
	c.w.RESP3 = on
	c.subscribed.resp3.Store(on)
}

// subscribe keeps this order: the subscription gets messages, it counts at all servers, and it is
// confirmed. So a subscriber gets every message for which it was counted.
func (k subscriptionKind) subscribe(c *conn, args [][]byte) {
	own, p := &c.subscribed, &c.s.pubsub
	size := own.bytes
	for _, name := range args[1:] {
		if size += len(name) + overhead; len(name) > maxChannel || size > maxSubscribed {
			c.w.Error(fmt.Sprintf("ERR a channel or pattern has at most %d bytes, and all of a client %d", maxChannel, maxSubscribed))
			return
		}
	}
	if err := c.memory.state.Add(subscriptionCopies * (size - own.bytes)); err != nil {
		c.w.Error(errorReply(err))
		return
	}
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.Timeout)
	defer cancel()
	stamp, among := c.s.fleet.Stamp, &p.unconfirmed
	covers := slices.ContainsFunc(args[1:], func(name []byte) bool { return k.coversEvents(string(name)) })
	getsEvents := covers && c.s.setting(eventsSetting) != ""
	if getsEvents { // only these need all shards
		stamp, among = c.s.db.Stamp, &p.unconfirmedEvents
	}
	c.series.add(among)
	now, err := stamp(ctx)
	if err != nil {
		c.w.Error(errorReply(err))
		return
	}
	p.mu.Lock()
	for _, name := range args[1:] {
		k.add(c, string(name), now)
		k.confirm(c, args[0], name)
	}
	own.holding = true
	c.s.watchMessages(now)
	if getsEvents {
		c.s.watchEvents(now)
	} else if covers { // events may have been switched on since, and the stamp is not for their keys
		c.s.watchEvents(client.Stamp{})
	}
	p.mu.Unlock()

	c.receiveDuring(seriesLookahead, func() { c.s.fleet.Flush(ctx) })
	p.mu.Lock()
	defer p.mu.Unlock()
	c.out.push(append(c.w.Buf, own.held...))
	c.w.Buf, own.holding, own.held = c.w.Buf[:0], false, nil
}

// add adds a subscription, unless it exists. The caller holds the mutex of pubsub.
func (k subscriptionKind) add(c *conn, name string, since client.Stamp) {
	own, byName := &c.subscribed, c.s.pubsub.byName[k]
	if own.names[k][name] {
		return
	}
	if own.names[k] == nil {
		own.names[k] = map[string]bool{}
	}
	if byName[name] == nil {
		byName[name] = subscribers{}
	}
	byName[name][c], own.names[k][name] = since, true
	own.bytes += len(name) + overhead
	own.count.Add(1)
	own.byKind[k].Add(1)
	c.s.pubsub.events.count(k, name, 1)
	c.s.fleet.Set(fleet.Kind(k), name, len(byName[name]))
}

// pushMessage sends a message to a subscriber. The caller holds the mutex of pubsub.
func (c *conn) pushMessage(b []byte) {
	switch own := &c.subscribed; {
	case !own.holding:
		c.out.push(b)
	case len(own.held) > maxOutput:
		c.kill()
	default:
		own.held = append(own.held, b...)
	}
}

func (k subscriptionKind) unsubscribe(c *conn, args [][]byte) {
	c.series.add(cmp.Or(c.series.among, &c.s.pubsub.unconfirmed))
	names, before := args[1:], c.subscribed.count.Load()
	if len(names) == 0 {
		for _, name := range slices.Sorted(maps.Keys(c.subscribed.names[k])) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		k.confirm(c, args[0], nil)
	}
	for _, name := range names {
		k.remove(c, string(name))
		k.confirm(c, args[0], name)
	}
	if c.subscribed.count.Load() < before {
		c.receiveDuring(seriesLookahead, c.s.flushRemovals)
	}
	c.flush() // CLIENT REPLY OFF does not apply to confirmations
}

// flushRemovals waits until removed subscriptions count nowhere. They have ended in any case, so it
// does not wait long.
func (s *server) flushRemovals() {
	ctx, cancel := context.WithTimeout(s.ctx, s.fleet.Grace)
	defer cancel()
	s.fleet.Flush(ctx)
}

// confirm writes a confirmation. As in Redis, shard channels have a count of their own.
func (k subscriptionKind) confirm(c *conn, cmd, name []byte) {
	n := c.subscribed.byKind[shardChannels].Load()
	if k != shardChannels {
		n = c.subscribed.count.Load() - n
	}
	c.w.Push(3)
	c.w.BulkString(lower(cmd))
	c.w.BulkOrNull(name)
	c.w.Int(n)
}

func (k subscriptionKind) remove(c *conn, name string) {
	own, p := &c.subscribed, &c.s.pubsub
	if !own.names[k][name] {
		return
	}
	delete(own.names[k], name)
	own.bytes -= len(name) + overhead
	own.count.Add(-1)
	own.byKind[k].Add(-1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.byName[k][name], c); len(p.byName[k][name]) == 0 {
		delete(p.byName[k], name)
	}
	c.s.fleet.Set(fleet.Kind(k), name, len(p.byName[k][name]))
	p.events.count(k, name, -1)
	p.stopIfEmpty()
}

func (c *conn) unsubscribeAll() {
	subscribed := c.subscribed.count.Load() > 0
	for k, names := range c.subscribed.names {
		for name := range names {
			subscriptionKind(k).remove(c, name)
		}
	}
	if subscribed && !c.ending.Load() {
		c.s.flushRemovals()
	}
}

// pubsub answers PUBSUB, about the subscribers of all servers.
func (c *conn) pubsub(args [][]byte) {
	sub, sharded := strings.CutPrefix(lower(args[1]), "shard")
	k, rest := channels, args[2:]
	if sharded {
		k = shardChannels
	}
	switch {
	case sub == "channels" && len(rest) == 1 && len(rest[0]) > maxChannel:
		c.w.Error(fmt.Sprintf("ERR a pattern has at most %d bytes", maxChannel))
	case sub == "channels" && len(rest) <= 1:
		if c.syncSubscribers() {
			c.w.Strings(slices.DeleteFunc(k.inUse(c.s), func(name string) bool {
				return !mayListen(c.user.Load(), name) || len(rest) == 1 && !command.Match(string(rest[0]), name)
			}))
		}
	case sub == "numsub":
		if c.syncSubscribers() {
			c.w.Array(2 * len(rest))
			for _, name := range rest {
				c.w.Bulk(name)
				c.w.Int(int64(c.s.fleet.Subscribers(fleet.Kind(k), string(name))))
			}
		}
	case sub == "numpat" && !sharded && len(rest) == 0:
		if c.syncSubscribers() {
			c.w.Int(int64(len(patterns.inUse(c.s))))
		}
	default:
		c.unknownSubcommand(args)
	}
}

// syncSubscribers makes the numbers of subscribers current. If it cannot, it writes the error.
func (c *conn) syncSubscribers() bool {
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.Timeout)
	defer cancel()
	err := c.s.fleet.Sync(ctx)
	c.s.pubsub.unconfirmedEvents.await(ctx)
	c.s.pubsub.unconfirmed.await(ctx)
	if err != nil {
		c.w.Error(errorReply(err))
	}
	return err == nil
}

// inUse returns the names with a subscriber at some server, in order.
func (k subscriptionKind) inUse(s *server) (names []string) {
	for name := range s.fleet.All(fleet.Kind(k)) {
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
