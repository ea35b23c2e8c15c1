package redis

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/redis/internal/resp"
)

const (
	// invalidations is the channel of the messages for a client with RESP2.
	invalidations = "__redis__:invalidate"
	// maxHeld bounds the invalidations that wait for a reply. Beyond it, the client is told to
	// empty its cache.
	maxHeld = 1 << 20
)

// tracker sends the invalidations of one connection. The mutex of tracking protects it. Only the
// connection changes its options, so it can read them without the mutex.
type tracker struct {
	conn *conn
	trackingOptions
	names map[string]bool // its keys in the table
	// permissions are those since the client has last emptied its cache because of new ones.
	permissions *perm.Permissions
	broken      bool // the client of redirect has gone

	// holding means that a reply is on its way, which invalidations must not overtake. They wait in
	// held. forWaiter means that it is the reply of a blocking command.
	holding   atomic.Bool
	forWaiter bool
	held      [][]string
	heldBytes int
}

func (k *tracker) hold(forWaiter bool) {
	k.holding.Store(true)
	k.forWaiter = forWaiter
}

// announce sends a client with BCAST one message for each prefix with changed keys.
func (k *tracker) announce(writes []touch) {
	var names []string
	for _, x := range writes {
		if (x.by != k || !k.noLoop) && k.prefixOf(x.name) >= 0 {
			names = append(names, x.name)
		}
	}
	slices.Sort(names)
	for names = slices.Compact(names); len(names) > 0; {
		n := 1
		for prefix := k.prefixes[k.prefixOf(names[0])]; n < len(names) && strings.HasPrefix(names[n], prefix); {
			n++
		}
		k.invalidate(names[:n])
		names = names[n:]
	}
}

// prefixOf returns the index of the prefix of a name, or -1.
func (k *tracker) prefixOf(name string) int {
	i, found := slices.BinarySearch(k.prefixes, name)
	if !found {
		if i--; i < 0 || !strings.HasPrefix(name, k.prefixes[i]) {
			return -1
		}
	}
	return i
}

// invalidate tells the client that keys have changed. nil stands for all keys.
//
// It never names a key that the user may not read. The client may have cached such a key under
// earlier permissions, so then it has to empty its cache, once.
func (k *tracker) invalidate(names []string) {
	if now := k.conn.user.Load().Permissions(); now != nil && names != nil {
		readable := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !now.MayRead([]byte(name)) })
		switch {
		case len(readable) < len(names) && now != k.permissions:
			names, k.permissions = nil, now
		case len(readable) == 0:
			return
		default:
			names = readable
		}
	}
	if !k.holding.Load() {
		k.push(names)
		return
	}
	for _, name := range names {
		k.heldBytes += len(name) + overhead
	}
	if names == nil || k.heldBytes > maxHeld {
		names, k.held, k.heldBytes = nil, nil, 0
	}
	k.held = append(k.held, names)
}

// push sends an invalidation, if its receiver can tell it from a reply.
func (k *tracker) push(names []string) {
	to := k.conn
	if k.redirect != nil {
		to = k.redirect
		k.broken = k.broken || to.ending.Load() || to.user.Load().Name() != k.conn.user.Load().Name()
	}
	w := resp.Writer{RESP3: to.subscribed.resp3.Load()}
	switch {
	case k.redirect != nil && k.broken:
		if to, w.RESP3 = k.conn, true; !to.subscribed.resp3.Load() {
			return
		}
		w.Push(2)
		w.BulkString("tracking-redir-broken")
		w.Int(k.redirect.id)
		to.out.push(w.Buf)
	case w.RESP3:
		writeInvalidation(&w, names)
		to.out.push(w.Buf)
	case k.redirect != nil:
		// The message must come between the confirmations of SUBSCRIBE and UNSUBSCRIBE.
		// Nobody takes the mutex of tracking after this one.
		p := &to.s.pubsub
		p.mu.Lock()
		defer p.mu.Unlock()
		if to.subscribed.count.Load() > 0 {
			writeInvalidation(&w, names)
			to.pushMessage(w.Buf)
		}
	}
}

func writeInvalidation(w *resp.Writer, names []string) {
	if w.RESP3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		w.Push(3)
		w.BulkString("message")
		w.BulkString(invalidations)
	}
	if names == nil {
		w.Null()
	} else {
		w.Strings(names)
	}
}

// awaitsWaiter reports whether the reply that is on its way has not reached the connection yet.
func (k *tracker) awaitsWaiter() bool { return k.forWaiter && k.conn.waiter.Load() != nil }

// appendInvalidations puts held invalidations behind the replies. So they arrive together, and a
// client that has written a key does not find the old value in its cache.
func (c *conn) appendInvalidations() {
	k, t := &c.tracker, &c.s.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	if k.redirect == nil && c.w.RESP3 && !k.awaitsWaiter() {
		for _, names := range k.held {
			writeInvalidation(&c.w, names)
		}
		k.held, k.heldBytes = nil, 0
	}
}

// releaseInvalidations ends the holding, after the replies were sent.
func (c *conn) releaseInvalidations() {
	k, t := &c.tracker, &c.s.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	if k.awaitsWaiter() {
		return
	}
	for _, names := range k.held {
		k.push(names)
	}
	k.held, k.heldBytes, k.forWaiter = nil, 0, false
	k.holding.Store(false)
}
