package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/budget"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

const (
	// maxBlockedKeys bounds the keys on which the clients of a server are blocked.
	maxBlockedKeys = 1 << 16
	// maxWoken is the number of blocked clients of one key that one transaction tries to serve.
	// Those that wait for a list and for a sorted set count separately. Readers of a stream do not
	// count, because one entry can serve them all.
	maxWoken = 64
	// serveWait is how long the replies of a batch wait for its attempts to serve blocked clients.
	serveWait = 500 * time.Millisecond
)

// waiter is a command such as BLPOP that has no reply yet. It joins the queues of its keys before
// its first attempt, so older ones go first and it misses no change. Each batch of one of these
// keys then makes an attempt for it.
type waiter struct {
	call
	conn   *conn
	number uint64   // in the order of arrival
	queues []string // the keys that it waits for
	// leaving forbids further attempts. unblocked is the reply that CLIENT UNBLOCK asks for.
	leaving   atomic.Bool
	unblocked atomic.Pointer[string]

	// The mutex of blocked protects these. A batch sets claimed during its attempt. missed means
	// that another batch wanted to make one meanwhile.
	claimed, missed bool
	tried, answered bool
	timeout         time.Duration
	failed          bool // the cluster has failed its last attempt

	// These belong to the batch that has claimed the waiter.
	reply  resp.Writer
	memory budget.Account // counts reply
	wait   *command.Wait  // nil if the attempt has a reply
	read   *sharedRead    // or nil
}

// queue has the waiters of one key, the oldest first.
type queue struct {
	waiters []*waiter
	// followed means that a goroutine waits for signals on changed. That goroutine removes the
	// queue.
	followed bool
	changed  chan struct{} // has a buffer of one
	used     bool          // since the goroutine has last looked
}

// blocked has the waiters of a server.
type blocked struct {
	mu        sync.Mutex
	released  sync.Cond // a claim has ended
	queues    map[string]*queue
	arrived   uint64
	watches   watches
	poll      time.Duration // pollInterval, except in tests
	serveWait time.Duration // serveWait, except in tests
}

func (b *blocked) init() {
	b.queues, b.released.L, b.poll, b.serveWait = map[string]*queue{}, &b.mu, pollInterval, serveWait
}

// block runs a blocking command.
func (c *conn) block(cl call) {
	cl.args = cloneArgs(cl.args)
	if cl.keys = cl.appendKeys(nil); len(cl.keys) == 0 {
		c.add(cl) // the command refuses its arguments
		return
	}
	if c.tracker.holding.Load() {
		c.flush() // or invalidations that wait for an earlier reply would wait for this one, too
	}
	c.begin()
	defer c.finish(&cl)
	sources := cl.keys
	if cl.data.Name == "blmove" || cl.data.Name == "brpoplpush" {
		sources = sources[:1]
	}
	w := &waiter{call: cl, conn: c, queues: slices.Compact(slices.Sorted(slices.Values(sources)))}
	w.reply.RESP3, w.memory = c.w.RESP3, c.s.budget.Account()
	defer w.memory.Release()
	b, began := &c.s.blocked, time.Now()
	if !b.add(w) {
		c.w.Error(fmt.Sprintf("ERR clients of this server are blocked on more than %d keys", maxBlockedKeys))
		return
	}
	if timeout, answered := w.firstAttempt(); !answered {
		c.finishEarly(&cl)
		c.s.followKeys(w.queues)
		c.await(w, began, timeout)
	}
	switch text := w.unblocked.Load(); {
	case b.remove(w):
		c.w.Buf = append(c.w.Buf, w.reply.Buf...)
		c.memory.replies.Force(cap(c.w.Buf))
	case text != nil && *text != "":
		c.w.Error(*text)
	case !c.ending.Load():
		c.w.NullArray()
	}
}

// firstAttempt makes the first attempt for a waiter. That can take seconds, so it reads from the
// socket meanwhile, as await does. It reads only a little ahead, because a long pipeline of
// commands that do not block must not fill the memory.
func (w *waiter) firstAttempt() (timeout time.Duration, answered bool) {
	s := w.conn.s
	w.conn.receiveDuring(keptBuffer, func() {
		s.submitByKeys(nil, w.keys)
		timeout, answered = s.blocked.firstResult(w)
	})
	return timeout, answered
}

// await waits until a waiter has its reply or must leave. It reads from the socket meanwhile,
// because only that shows when the client has gone.
func (c *conn) await(w *waiter, began time.Time, timeout time.Duration) {
	c.waiter.Store(w)
	defer c.waiter.Store(nil)
	if timeout > 0 {
		timer := time.AfterFunc(timeout-time.Since(began), w.leave)
		defer timer.Stop()
	}
	c.flush()
	for !w.leaving.Load() && !c.ending.Load() {
		c.receive()
	}
}

func (w *waiter) leave() {
	w.leaving.Store(true)
	w.conn.interrupt()
}

// try makes an attempt inside a transaction.
func (w *waiter) try(ctx context.Context, store *command.Store, tx *client.Txn, u *acl.User) (err error) {
	switch {
	case w.leaving.Load() || w.conn.ending.Load():
		w.leaving.Store(true)
		w.wait = &command.Wait{}
	case w.read.isFrom(tx):
		w.wait, w.reply.Buf = w.read.wait, append(w.reply.Buf, w.read.reply.Buf...)
	case w.tried:
		if w.wait, err = store.Resume(ctx, tx, u, w.db, w.data, w.args, &w.reply); err == nil && w.read != nil {
			*w.read = sharedRead{tx, w.wait, &w.reply}
		}
	default:
		w.wait, err = store.Run(ctx, tx, u, w.db, w.data, w.args, &w.reply)
	}
	if err == nil && w.wait == nil && w.conn.ending.Load() {
		return context.Canceled // the client has gone during the reads
	}
	return err
}

// serveBlocked makes attempts for the waiters of keys that may have changed. The caller has replies
// to send, so after serveWait the attempts go on without it.
func (s *server) serveBlocked(keys []string) {
	requests := s.blocked.claim(keys)
	if len(requests) == 0 {
		return
	}
	done := make(chan struct{})
	s.tasks.Go(func() {
		defer close(done)
		s.serveRounds(requests)
	})
	select {
	case <-done:
	case <-time.After(s.blocked.serveWait):
	}
}

// serveRounds serves claimed waiters, and then those that this has made ready. After some rounds
// the goroutines of the keys go on.
func (s *server) serveRounds(requests []*request) {
	const maxRounds = 8
	for round := 1; len(requests) > 0; round++ {
		var shared []*request
		for _, r := range requests {
			if r.waiter.failed { // one of its shards may be down, which must not stop the others
				s.tasks.Go(func() { s.serveRounds(s.blocked.claim(s.attempt([]*request{r}))) })
			} else {
				shared = append(shared, r)
			}
		}
		keys := s.attempt(shared)
		if round == maxRounds {
			for _, key := range keys {
				s.blocked.signal(key)
			}
			return
		}
		requests = s.blocked.claim(keys)
	}
}

// attempt runs and releases claimed waiters. It returns the keys that need another attempt.
func (s *server) attempt(requests []*request) (again []string) {
	for part := range slices.Chunk(requests, maxBatch) {
		s.runRequests(part)
		again = append(again, s.blocked.release(part)...)
	}
	slices.Sort(again)
	return slices.Compact(again)
}

func (b *blocked) add(w *waiter) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queues)+len(w.queues) > maxBlockedKeys {
		return false
	}
	b.arrived++
	w.number = b.arrived
	for _, key := range w.queues {
		q := b.queues[key]
		if q == nil {
			q = &queue{changed: make(chan struct{}, 1)}
			b.queues[key] = q
		}
		q.waiters, q.used = append(q.waiters, w), true
	}
	return true
}

// firstResult waits for the end of a waiter's first attempt.
func (b *blocked) firstResult(w *waiter) (timeout time.Duration, answered bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for !w.tried {
		b.released.Wait()
	}
	return w.timeout, w.answered
}

// remove removes a waiter and reports whether it has a reply. It waits for an attempt that is
// running, because that may take an element.
func (b *blocked) remove(w *waiter) (answered bool) {
	w.leaving.Store(true)
	b.mu.Lock()
	defer b.mu.Unlock()
	for w.claimed {
		b.released.Wait()
	}
	for _, key := range w.queues {
		q := b.queues[key]
		i := slices.Index(q.waiters, w)
		if q.waiters = slices.Delete(q.waiters, i, i+1); len(q.waiters) == 0 && !q.followed {
			delete(b.queues, key)
		}
	}
	return w.answered
}

// claim returns requests for the first waiters of the keys and for all new ones, the oldest first.
func (b *blocked) claim(keys []string) []*request { return b.claimIf(keys, nil) }

// claimIf is claim, but claims nobody unless they fit into a batch and ok is true for them all. A
// nil function sets no condition.
func (b *blocked) claimIf(keys []string, ok func(*waiter) bool) (requests []*request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var waiters []*waiter
	for _, key := range keys {
		if q := b.queues[key]; q != nil {
			var lists, sortedSets int
			for _, w := range q.waiters {
				n := &lists
				if strings.HasPrefix(w.data.Name, "bz") {
					n = &sortedSets
				}
				if !w.leaving.Load() && (*n < maxWoken || !w.tried || w.data.Streams) {
					if waiters = append(waiters, w); !w.data.Streams {
						*n++
					}
				}
			}
		}
	}
	if ok != nil && (len(waiters) > maxBatch || slices.ContainsFunc(waiters, func(w *waiter) bool { return !ok(w) })) {
		return nil
	}
	slices.SortFunc(waiters, func(a, b *waiter) int { return cmp.Compare(a.number, b.number) })
	for _, w := range slices.Compact(waiters) {
		if w.missed = w.claimed; !w.claimed {
			w.claimed, w.reply.Buf = true, w.reply.Buf[:0]
			requests = append(requests, &request{
				w: &w.reply, replies: &w.memory, user: w.conn.user.Load(), single: [1]call{w.call}, waiter: w,
			})
		}
	}
	shareReads(requests)
	return requests
}

// release ends the claims after a transaction. It returns the keys that need another attempt.
func (b *blocked) release(requests []*request) (again []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.released.Broadcast()
	for _, r := range requests {
		w := r.waiter
		switch {
		case r.err == nil && w.wait != nil:
			if w.timeout = w.wait.Timeout; w.wait.Args != nil {
				w.args = w.wait.Args
			}
		case w.tried && (isTemporary(r.err) || mayHaveCommitted(r.err) && w.wait != nil):
			// It has taken nothing, and stays blocked while the cluster is unavailable.
		default:
			w.answered = true
			w.leave()
		}
		// Waiters that fail would wake each other without end. They wait for a change or the poll.
		missed, more := w.missed && (r.err == nil || !w.failed), w.failed || len(requests) >= maxWoken
		w.claimed, w.tried, w.failed, w.read = false, true, r.err != nil, nil
		for _, key := range w.keys {
			// The waiter may have moved an element to the key, or left some for waiters behind it.
			_, source := slices.BinarySearch(w.queues, key)
			if missed || w.leaving.Load() && (!source || more) {
				again = append(again, key)
			}
		}
	}
	return again
}

// sharedRead is the result of an XREAD, for the waiters that have asked the same. Without it, each
// reader of a stream would cost a round trip to the shard for each new entry.
type sharedRead struct {
	tx    *client.Txn // the result holds only there
	wait  *command.Wait
	reply *resp.Writer // not its bytes, which would outlive a failed transaction without an account
}

func (r *sharedRead) isFrom(tx *client.Txn) bool { return r != nil && r.tx == tx }

// shareReads gives a common sharedRead to those claimed waiters that get the same reply. Waiters
// that have failed get none, because they run in goroutines of their own.
func shareReads(requests []*request) {
	type question struct {
		user  *acl.User
		db    encoding.DB
		resp3 bool
		args  string
	}
	if len(requests) < 2 {
		return
	}
	reads := map[question]*sharedRead{}
	for _, r := range requests {
		if w := r.waiter; w.data.Name == "xread" && w.tried && !w.failed {
			q := question{r.user, w.db, w.reply.RESP3, fmt.Sprintf("%q", w.args)}
			if reads[q] == nil {
				reads[q] = new(sharedRead)
			}
			w.read = reads[q]
		}
	}
}

// hasConsumer reports whether an XREADGROUP waits for a key. It must learn that the key is gone.
func (b *blocked) hasConsumer(key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[key]
	return q != nil && slices.ContainsFunc(q.waiters, func(w *waiter) bool { return w.data.Name == "xreadgroup" })
}
