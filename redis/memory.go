package redis

import (
	"bytes"
	"math"
	"runtime/debug"

	"github.com/anodekv/anode/redis/internal/budget"
)

const (
	// defaultBudget is the memory for all connections and commands if the process has no limit.
	defaultBudget = 1 << 30
	// minBudget leaves room for a command with the largest value.
	minBudget = 32 << 20
	// Beside the budget, the hints for scripts and the kept replies each take one of cacheShare
	// parts of its size.
	cacheShare = 32
	// connBytes is about the memory of an idle connection, with its stack and with what its
	// accounts round down.
	connBytes = 32 << 10
	// requestBytes is about the memory of a pending command, and scriptBytes that of an
	// interpreter.
	requestBytes = 320
	scriptBytes  = 128 << 10
	// subscriptionCopies is the number of tables in which a server has a subscription.
	subscriptionCopies = 4
	// smallBuffer is the size up to which a connection keeps a buffer while memory is tight.
	smallBuffer = 4 << 10
)

// newBudget returns the budget of a server: two fifths of the memory limit of Go's runtime. The
// rest is for garbage, and for what no account knows, such as the data of scripts.
func newBudget() *budget.Budget {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		return budget.New(defaultBudget)
	}
	return budget.New(int(min(max(limit/5*2, minBudget), math.MaxInt)))
}

// connMemory has the accounts of a connection. Its input and its output have their own.
type connMemory struct {
	state   budget.Account // the connection itself, its pending commands and its subscriptions
	replies budget.Account // conn.w
	queued  budget.Account // the commands after MULTI
	watched budget.Account
}

func (c *conn) accounts() []*budget.Account {
	m := &c.memory
	return []*budget.Account{&m.state, &m.replies, &m.queued, &m.watched, &c.in.memory, &c.in.ahead.memory}
}

func (c *conn) openAccounts() {
	for _, a := range c.accounts() {
		*a = c.s.budget.Account()
	}
	c.memory.state.Force(connBytes)
}

func (c *conn) closeAccounts() {
	for _, a := range c.accounts() {
		a.Release()
	}
}

// settle brings the accounts up to date before the connection waits for its client, and drops the
// buffers that it should not keep meanwhile. No command may be pending.
func (c *conn) settle() {
	const keyBytes = 16
	keep := 2 * keptBuffer
	if c.s.budget.Tight() {
		keep = smallBuffer
	}
	if cap(c.pending)*requestBytes+cap(c.keys)*keyBytes > keep {
		c.pending, c.keys = nil, nil
	}
	if len(c.w.Buf) == 0 && cap(c.w.Buf) > keep {
		c.w.Buf = nil
	}
	c.in.keep = min(keep, keptBuffer)
	c.memory.state.Force(connBytes + cap(c.pending)*requestBytes + cap(c.keys)*keyBytes + subscriptionCopies*c.subscribed.bytes)
	c.memory.replies.Force(cap(c.w.Buf))
	if c.multi == nil {
		c.memory.queued.Release()
	}
	if c.watched == nil {
		c.memory.watched.Release()
	}
}

// holdReply counts the reply that begins at mark. If it is large and finds no room, an error
// replaces it. Only commands without an effect have such replies.
func (c *conn) holdReply(mark int) {
	if len(c.w.Buf)-mark <= keptBuffer {
		return
	}
	if err := c.memory.replies.Set(cap(c.w.Buf)); err != nil {
		c.w.Buf = bytes.Clone(c.w.Buf[:mark])
		c.w.Error(errorReply(err))
	}
}

// holdReplies counts the replies that the writer of a request has collected.
func (r *request) holdReplies() error {
	if r.replies == nil {
		return nil
	}
	return r.replies.Set(cap(r.w.Buf))
}

// dropRoom frees the room of replies that were taken back.
func (r *request) dropRoom() {
	if r.replies != nil && cap(r.w.Buf) > 2*max(len(r.w.Buf), keptBuffer) {
		r.w.Buf = bytes.Clone(r.w.Buf)
		r.replies.Force(cap(r.w.Buf))
	}
}
