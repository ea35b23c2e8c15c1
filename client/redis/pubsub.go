package redis

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/acl"
	"github.com/anodekv/anode/client/redis/internal/command"
	"github.com/anodekv/anode/client/redis/internal/encoding"
	"github.com/anodekv/anode/client/redis/internal/resp"
)

// PUBLISH writes a key that expires soon, and each server with subscribers watches these keys. They
// have one hash tag, so that all subscribers see the messages in the order of one shard's log. The
// key ends with the channel, and the value is the message.
var messagePrefix = encoding.Reserved('p', "messages")

const (
	// messageID is the size of the part of the key that tells messages apart and orders those of
	// one transaction.
	messageID = 16
	// messageTTL can be short, because a watch reads the history and not the keys.
	messageTTL = 100 * time.Millisecond
	// maxChannel bounds a channel or a pattern.
	maxChannel = 4000
	// eventsSetting selects keyspace events. eventLetters are those that Redis accepts for it.
	eventsSetting = "notify-keyspace-events"
	eventLetters  = "Ag$lshzxetdnKEm"
)

// pubsub has the subscriptions of a server.
type pubsub struct {
	serverID  uint64
	published atomic.Uint64

	mu sync.Mutex
	// byName has the subscribers of each channel and pattern.
	byName [2]map[string]subscribers
	events string // the value of eventsSetting
	// These stop the watches. They are nil while there is none.
	stopMessages, stopEvents context.CancelFunc
}

// subscribers has the stamp at which each connection has subscribed. A watch is a little behind, so
// it still yields earlier messages.
type subscribers map[*conn]client.Stamp

func (p *pubsub) init() {
	p.serverID, p.byName = rand.Uint64(), [2]map[string]subscribers{{}, {}}
}

// publish runs PUBLISH inside a transaction. Like Redis Cluster, it counts only the subscribers of
// this server.
func (s *server) publish(ctx context.Context, tx *client.Txn, u *acl.User, args [][]byte, w *resp.Writer) error {
	p, channel, message := &s.pubsub, args[1], args[2]
	if len(channel) > maxChannel || len(message) > encoding.MaxValueBytes {
		w.Error(fmt.Sprintf("ERR a channel has at most %d bytes, and a message %d", maxChannel, encoding.MaxValueBytes))
		return nil
	}
	if !u.May(acl.Write, string(channel)) {
		w.Error(u.DenyChannel("publish", acl.Write, string(channel)))
		return nil
	}
	key := binary.BigEndian.AppendUint64([]byte(messagePrefix), p.serverID)
	key = binary.BigEndian.AppendUint64(key, p.published.Add(1))
	if err := tx.Put(ctx, string(append(key, channel...)), message, client.WithTTL(messageTTL)); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	p.match(string(channel), func(subs subscribers, _ ...string) { n += len(subs) })
	w.Int(int64(n))
	return nil
}

// match calls fn for the subscriptions that cover a channel, with the first parts of their message.
func (p *pubsub) match(channel string, fn func(subs subscribers, head ...string)) {
	if subs := p.byName[channels][channel]; subs != nil {
		fn(subs, "message", channel)
	}
	for pattern, subs := range p.byName[patterns] {
		if command.Match(pattern, channel) {
			fn(subs, "pmessage", pattern, channel)
		}
	}
}

// deliver sends a message to the subscribers who may read subject: its channel, or the key of an
// event.
func (p *pubsub) deliver(stamp client.Stamp, subject, channel string, message []byte) {
	var w resp.Writer
	p.match(channel, func(subs subscribers, head ...string) {
		for c, since := range subs {
			if stamp.Compare(since) <= 0 || !c.user.Load().May(acl.Read, subject) {
				continue
			}
			w.Buf, w.RESP3 = w.Buf[:0], c.subscribed.resp3.Load()
			w.Push(len(head) + 1)
			for _, part := range head {
				w.BulkString(part)
			}
			w.Bulk(message)
			c.out.push(w.Buf)
		}
	})
}

func (p *pubsub) deliverMessage(stamp client.Stamp, change *client.Change) {
	if head := len(messagePrefix) + messageID; !change.Deleted && len(change.Key) >= head {
		p.deliver(stamp, change.Key[head:], change.Key[head:], change.Value)
	}
}

// deliverEvent reports a change as a keyspace event. A watch does not show which command has made
// it, so every write of a string is "set".
func (p *pubsub) deliverEvent(stamp client.Stamp, change *client.Change) {
	event, letters := "set", "A$"
	switch {
	case change.Expired:
		event, letters = "expired", "Ax"
	case change.Deleted:
		event, letters = "del", "Ag"
	case encoding.TypeOf(change.Value) != encoding.String:
		return
	}
	name, ok := encoding.Name(change.Key)
	if !ok || !strings.ContainsAny(p.events, letters) {
		return
	}
	if strings.Contains(p.events, "K") {
		p.deliver(stamp, name, keyspaceChannels+name, []byte(event))
	}
	if strings.Contains(p.events, "E") {
		p.deliver(stamp, name, keyeventChannels+event, []byte(name))
	}
}

// parseEvents returns a value of eventsSetting in the form that CONFIG GET shows.
func parseEvents(value string) (events string, ok bool) {
	for _, letter := range eventLetters {
		inAll := strings.Contains(value, "A") && !strings.ContainsRune("AnKEm", letter)
		if strings.ContainsRune(value, letter) && !inAll {
			events += string(letter)
		}
	}
	return events, strings.Trim(value, eventLetters) == ""
}

// setEvents selects the keyspace events for changes from now on.
func (s *server) setEvents(events string) error {
	now, err := s.stamp()
	if err != nil {
		return err
	}
	p := &s.pubsub
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = events
	stopWatch(&p.stopEvents)
	s.startWatches(now)
	return nil
}

func (s *server) stamp() (client.Stamp, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	return s.db.Stamp(ctx)
}

func (p *pubsub) isEmpty() bool { return len(p.byName[channels])+len(p.byName[patterns]) == 0 }

// startWatches starts the watches that the subscribers need. The caller holds the mutex.
func (s *server) startWatches(now client.Stamp) {
	p := &s.pubsub
	if p.isEmpty() {
		return
	}
	if p.stopMessages == nil {
		p.stopMessages = s.startWatch(client.WatchOptions{Prefix: messagePrefix, After: now}, p.deliverMessage)
	}
	if p.stopEvents == nil && strings.ContainsAny(p.events, "KE") {
		p.stopEvents = s.startWatch(client.WatchOptions{After: now, KeysOnly: !strings.ContainsAny(p.events, "A$")}, p.deliverEvent)
	}
}

func stopWatch(stop *context.CancelFunc) {
	if *stop != nil {
		(*stop)()
		*stop = nil
	}
}

// startWatch starts a goroutine that passes changes to deliver, with the mutex held.
func (s *server) startWatch(opts client.WatchOptions, deliver func(client.Stamp, *client.Change)) context.CancelFunc {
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
				for i := range commit.Changes {
					deliver(commit.Stamp, &commit.Changes[i])
				}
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
		stopWatch(&p.stopEvents)
	}
}
