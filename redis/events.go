package redis

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// eventsSetting selects keyspace events.
	eventsSetting = "notify-keyspace-events"
	// allLetters are the classes that "A" stands for. Nothing is evicted and there are no modules,
	// so "e" and "d" select nothing.
	allLetters = "g$lshzxetd"
	// eventLetters are in the order of CONFIG GET.
	eventLetters = "A" + allLetters + "nKE"
)

var eventClasses = map[rune]command.EventClass{
	'g': command.GenericEvents, '$': command.StringEvents, 'l': command.ListEvents, 's': command.SetEvents, 'h': command.HashEvents,
	'z': command.SortedSetEvents, 'x': command.ExpiredEvents, 't': command.StreamEvents, 'n': command.NewKeyEvents,
}

// The channels of the events of each database begin with these.
var keyspaceChannels, keyeventChannels = channelsOf("keyspace"), channelsOf("keyevent")

func channelsOf(kind string) (prefixes [encoding.Databases]string) {
	for db := range prefixes {
		prefixes[db] = fmt.Sprintf("__%s@%d__:", kind, db)
	}
	return prefixes
}

// events delivers keyspace events. It watches all keys while the server has subscribers for them.
type events struct {
	// collected has the classes that transactions put into their notes.
	collected atomic.Uint32

	// The mutex of pubsub protects the rest.
	classes        command.EventClass // none without byKey and byEvent
	byKey, byEvent bool
	subscriptions  int                // those that can match the channel of an event
	stop           context.CancelFunc // nil while there is no watch
	position       client.Stamp       // of the watch
}

// parseEvents returns a value of eventsSetting in the form that CONFIG GET shows.
func parseEvents(value string) (canonical, problem string) {
	switch {
	case strings.Trim(value, eventLetters+"m") != "":
		return "", "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."
	case strings.Contains(value, "m"):
		return "", "anode has no events for key misses (class 'm')"
	}
	if strings.Contains(value, "A") {
		value += allLetters
	}
	for _, letter := range eventLetters[1:] {
		if strings.ContainsRune(value, letter) {
			canonical += string(letter)
		}
	}
	return strings.Replace(canonical, allLetters, "A", 1), ""
}

// setEvents selects the keyspace events for changes from now on.
func (s *server) setEvents(letters string) error {
	var classes command.EventClass
	if strings.ContainsAny(letters, "KE") {
		for _, letter := range strings.ReplaceAll(letters, "A", allLetters) {
			classes |= eventClasses[letter]
		}
	}
	p, e := &s.pubsub, &s.pubsub.events
	if classes == command.ExpiredEvents { // a watch shows these by itself
		e.collected.Store(0)
	} else {
		e.collected.Store(uint32(classes))
	}
	p.mu.Lock()
	watching := e.stop != nil
	if classes == 0 || (classes^e.classes)&command.StringEvents != 0 {
		stopWatch(&e.stop)
	}
	e.classes, e.byKey, e.byEvent = classes, strings.Contains(letters, "K"), strings.Contains(letters, "E")
	if watching {
		s.watchEvents(e.position)
	}
	missing := e.needsWatch()
	p.mu.Unlock()
	if !missing {
		return nil
	}
	now, err := s.stamp()
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.watchEvents(now)
	return nil
}

// coversEvents reports whether a subscription can match the channel of an event.
func (k subscriptionKind) coversEvents(name string) bool {
	const start = "__key"
	head := command.Literal(name)
	return k != shardChannels && strings.HasPrefix(head, start) || k == patterns && strings.HasPrefix(start, head)
}

// count adds n to the number of subscriptions if one with this name counts. The caller holds the
// mutex of pubsub.
func (e *events) count(k subscriptionKind, name string, n int) {
	if k.coversEvents(name) {
		if e.subscriptions += n; e.subscriptions == 0 {
			stopWatch(&e.stop)
		}
	}
}

func (e *events) needsWatch() bool { return e.stop == nil && e.classes != 0 && e.subscriptions > 0 }

// watchEvents starts the watch if it is needed. The caller holds the mutex of pubsub.
func (s *server) watchEvents(after client.Stamp) {
	if e := &s.pubsub.events; e.needsWatch() {
		// Only its value tells whether a write without a note is that of a string.
		opts := client.WatchOptions{After: after, KeysOnly: e.classes&command.StringEvents == 0}
		e.position, e.stop = after, s.startWatch(opts, s.pubsub.deliverEvents)
	}
}

func (p *pubsub) deliverEvents(commit *client.Commit) {
	e := &p.events
	e.position = commit.Stamp
	for _, event := range command.EventsOf(commit.Changes) {
		name, ok := encoding.Name(event.Key)
		if !ok || event.Class&e.classes == 0 {
			continue
		}
		db := encoding.Database(event.Key)
		if e.byKey {
			p.deliver(commit.Stamp, name, keyspaceChannels[db]+name, []byte(event.Name))
		}
		if e.byEvent {
			p.deliver(commit.Stamp, name, keyeventChannels[db]+event.Name, []byte(name))
		}
	}
}
