package redis

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/fleet"
	"github.com/anodekv/anode/redis/internal/resp"
)

// PUBLISH writes a key that expires soon, and each server with subscribers watches these keys. They
// have one hash tag, so that all subscribers see the messages in the order of one shard's log. The
// key ends with the channel, and the value is the message.
//
// The key of SPUBLISH ends a byte before its ID does, so servers without shard channels ignore it.
// Its value has the length of the channel in 2 bytes, the channel and the message.
var messagePrefix = encoding.Reserved('p', fleet.Tag)

const (
	// messageID is the size of the part of the key that tells messages apart and orders those of
	// one transaction. Its last byte is 0.
	messageID = 16
	// messageTTL can be short, because a watch reads the history and not the keys.
	messageTTL = 100 * time.Millisecond
	// maxChannel bounds a channel or a pattern.
	maxChannel = 4000
)

// pubsub has the subscriptions of a server.
type pubsub struct {
	serverID  uint64
	published atomic.Uint64
	// synced has the running transactions that have current numbers of subscribers.
	synced sync.Map
	// PUBLISH waits for unconfirmed. All writes wait for unconfirmedEvents, which has the
	// subscriptions to keyspace events.
	unconfirmed, unconfirmedEvents unconfirmed

	mu sync.Mutex
	// byName has the subscribers of each channel and pattern.
	byName [kinds]map[string]subscribers
	events events
	// stopMessages stops the watch of messages. It is nil while there is none.
	stopMessages context.CancelFunc
}

// subscribers has the stamp at which each connection has subscribed. A watch is a little behind, so
// it still yields earlier messages.
type subscribers map[*conn]client.Stamp

func (p *pubsub) init() {
	p.serverID, p.byName = rand.Uint64(), [kinds]map[string]subscribers{{}, {}, {}}
	p.unconfirmed.init()
	p.unconfirmedEvents.init()
}

// publish runs PUBLISH or SPUBLISH inside a transaction.
func (s *server) publish(ctx context.Context, tx *client.Txn, u *acl.User, args [][]byte, w *resp.Writer) error {
	p, name, channel, value := &s.pubsub, lower(args[0]), string(args[1]), args[2]
	sharded, maxMessage := name == "spublish", encoding.MaxValueBytes
	if sharded {
		maxMessage -= 2 + min(len(channel), maxChannel)
	}
	if len(channel) > maxChannel || len(value) > maxMessage {
		return command.LimitError(fmt.Sprintf("a channel has at most %d bytes, and a message %d", maxChannel, maxMessage))
	}
	if !u.May(acl.Write, channel) {
		w.Error(u.DenyChannel(name, acl.Write, channel))
		return nil
	}
	key := binary.BigEndian.AppendUint64([]byte(messagePrefix), p.serverID)
	key = binary.BigEndian.AppendUint64(key, p.published.Add(1)<<8)
	if sharded {
		key, value = key[:len(key)-1], slices.Concat(binary.BigEndian.AppendUint16(nil, uint16(len(channel))), args[1], value)
	} else {
		key = append(key, channel...)
	}
	if err := tx.Put(ctx, string(key), value, client.WithTTL(messageTTL)); err != nil {
		return err
	}
	// The transaction does not read the numbers itself, or each new subscriber would be a conflict.
	if _, synced := p.synced.LoadOrStore(tx, true); !synced {
		context.AfterFunc(ctx, func() { p.synced.Delete(tx) })
		s.fleet.TrySync(ctx)
		p.unconfirmed.await(ctx)
	}
	if sharded {
		w.Int(int64(s.fleet.Subscribers(fleet.Kind(shardChannels), channel)))
	} else {
		w.Int(int64(s.listeners(channel)))
	}
	return nil
}

// listeners returns the number of subscriptions at all servers that cover a channel. It uses the
// server's copy, which can be a little behind.
func (s *server) listeners(channel string) int {
	n := s.fleet.Subscribers(fleet.Kind(channels), channel)
	for pattern, subscribers := range s.fleet.All(fleet.Kind(patterns)) {
		if command.Match(pattern, channel) {
			n += subscribers
		}
	}
	return n
}

// deliver sends a message to the subscribers who may read subject: its channel, or the key of an
// event.
func (p *pubsub) deliver(stamp client.Stamp, subject, channel string, message []byte) {
	p.byName[channels][channel].send(stamp, subject, message, "message", channel)
	for pattern, subs := range p.byName[patterns] {
		if command.Match(pattern, channel) {
			subs.send(stamp, subject, message, "pmessage", pattern, channel)
		}
	}
}

func (subs subscribers) send(stamp client.Stamp, subject string, message []byte, head ...string) {
	var w resp.Writer
	for c, since := range subs {
		if stamp.Compare(since) <= 0 || !c.user.Load().May(acl.Read, subject) {
			continue
		}
		w.Buf, w.RESP3 = w.Buf[:0], c.subscribed.resp3.Load()
		w.Push(len(head) + 1)
		w.BulkStrings(head...)
		w.Bulk(message)
		c.pushMessage(w.Buf)
	}
}

func (p *pubsub) deliverMessages(commit *client.Commit) {
	for i := range commit.Changes {
		p.deliverMessage(commit.Stamp, &commit.Changes[i])
	}
}

func (p *pubsub) deliverMessage(stamp client.Stamp, change *client.Change) {
	switch head, value := len(messagePrefix)+messageID, change.Value; {
	case change.Deleted:
	case len(change.Key) >= head:
		p.deliver(stamp, change.Key[head:], change.Key[head:], value)
	case len(change.Key) == head-1 && len(value) >= 2:
		end := min(2+int(binary.BigEndian.Uint16(value)), len(value))
		channel := string(value[2:end])
		p.byName[shardChannels][channel].send(stamp, channel, value[end:], "smessage", channel)
	}
}

func (s *server) stamp() (client.Stamp, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	return s.db.Stamp(ctx)
}

func (p *pubsub) isEmpty() bool {
	return len(p.byName[channels])+len(p.byName[patterns])+len(p.byName[shardChannels]) == 0
}

// watchMessages starts the watch if subscribers need it. The caller holds the mutex.
func (s *server) watchMessages(now client.Stamp) {
	if p := &s.pubsub; !p.isEmpty() && p.stopMessages == nil {
		p.stopMessages = s.startWatch(client.WatchOptions{Prefix: messagePrefix, After: now}, p.deliverMessages)
	}
}

func stopWatch(stop *context.CancelFunc) {
	if *stop != nil {
		(*stop)()
		*stop = nil
	}
}

// startWatch starts a goroutine that passes commits to deliver, with the mutex held.
func (s *server) startWatch(opts client.WatchOptions, deliver func(*client.Commit)) context.CancelFunc {
	ctx, cancel := context.WithCancel(s.ctx)
	s.tasks.Go(func() {
		p := &s.pubsub
		for commit, err := range s.db.Watch(ctx, opts) {
			p.mu.Lock()
			switch {
			case ctx.Err() != nil: // another watch may have taken its place
			case err != nil:
				s.Log.Warn("disconnecting all Redis subscribers, because they may have missed messages", "error", err)
				p.disconnectAll()
			default:
				deliver(&commit)
			}
			p.mu.Unlock()
		}
	})
	return cancel
}

// disconnectAll ends the connections of all subscribers. The protocol has no other way to report a
// gap.
func (p *pubsub) disconnectAll() {
	for _, names := range p.byName {
		for _, subs := range names {
			for c := range subs {
				c.end()
			}
		}
		clear(names)
	}
	p.stopIfEmpty()
}

func (p *pubsub) stopIfEmpty() {
	if p.isEmpty() {
		stopWatch(&p.stopMessages)
		stopWatch(&p.events.stop)
	}
}
