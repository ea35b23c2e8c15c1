package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/budget"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/resp"
)

// conn is the connection of one client. One goroutine reads, runs and answers its commands.
type conn struct {
	// Other goroutines use these fields, too.
	s          *server
	id         int64
	began      time.Time
	sock       net.Conn
	out        *output
	ending     atomic.Bool
	waiter     atomic.Pointer[waiter]   // while it is blocked
	user       atomic.Pointer[acl.User] // nil for "default", and before AUTH
	selected   atomic.Uint32            // see database
	monitoring atomic.Bool
	labels     labels
	subscribed subscriptions
	tracker    tracker

	in            input
	w             resp.Writer // the replies that are not sent yet
	replies       replyMode
	series        changeSeries
	caching       caching
	authenticated bool
	authTimer     *time.Timer // runs while the client has not logged in
	failedAuths   int
	abandoned     error // see abandon
	measure       measurement
	// pending has the commands that have arrived together and not run yet. Their replies come
	// before all others, so call runPending before writing to w.
	pending []request
	keys    []string    // memory for the keys of pending
	multi   *multi      // between MULTI and EXEC
	watched *client.Txn // has read the keys of WATCH
	// watchedKeys has these keys.
	watchedKeys map[string]bool
	watchFailed bool

	memory connMemory
}

func (c *conn) serve() {
	defer c.s.remove(c)
	defer c.closeAccounts()
	defer c.out.close()
	defer c.reset()
	defer c.stopAuthTimer()
	defer c.series.finish()
	if c.logOut(); !c.handshake() {
		return
	}
	for !c.ending.Load() {
		args, err := c.in.next(c.inputLimit())
		switch {
		case err != nil:
			c.refuseInput(err)
		case args != nil:
			c.handle(args)
		default:
			if c.in.ahead.bytes == 0 {
				c.series.finish()
			}
			c.runPending()
			c.flush()
			c.settle()
			c.received(c.in.fill(c.sock, c.inputLimit()))
			continue
		}
		if c.replies != repliesOn {
			c.dropReply()
		}
		if len(c.w.Buf) > keptBuffer {
			c.flush()
		}
	}
	if c.flush(); c.abandoned != nil {
		c.explainEnd()
	}
}

func (c *conn) inputLimit() int {
	if c.authenticated {
		return maxInput
	}
	return maxInputBeforeAuth
}

// receive waits for more bytes, for the read deadline or for an interrupt, while a command is
// blocked.
func (c *conn) receive() {
	err := c.in.ahead.receive(c.sock)
	if _, full := errors.AsType[*budget.Error](err); full {
		c.abandon(err)
	} else {
		c.received(err)
	}
}

// received handles the error of a read.
func (c *conn) received(err error) {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		_ = c.sock.SetReadDeadline(time.Time{})
	} else if err != nil {
		c.end()
	}
}

// interrupt makes receive return. Record the reason first: the connection looks for one after each
// change of its read deadline.
func (c *conn) interrupt() { _ = c.sock.SetReadDeadline(time.Unix(1, 0)) }

// end ends the connection after the command that is running.
func (c *conn) end() {
	c.ending.Store(true)
	c.interrupt()
}

// kill ends the connection of another goroutine at once, even if its client does not read.
func (c *conn) kill() {
	c.end()
	_ = c.sock.Close()
}

func (c *conn) flush() {
	if c.tracker.holding.Load() {
		c.appendInvalidations()
		defer c.releaseInvalidations()
	}
	if len(c.w.Buf) == 0 {
		return
	}
	c.measure.mark = 0
	given := cap(c.w.Buf) > 2*keptBuffer
	held := c.out.send(c.w.Buf, given)
	if c.w.Buf = c.w.Buf[:0]; given {
		c.w.Buf = nil
		c.memory.replies.Release()
	}
	if held > 0 && held > c.outputLimit() {
		c.awaitRoom()
	}
}

// handle runs a command, or keeps it for later.
func (c *conn) handle(args [][]byte) {
	cl, refusal := c.lookUp(args)
	c.setCaller(&cl)
	if !cl.has(changesSubscriptions) {
		c.series.finish() // or the command might wait for its own connection
	}
	switch {
	case refusal != "":
		c.refuse(refusal)
		c.countRejected(&cl)
	case c.multi != nil && !cl.has(notQueued):
		c.queue(cl)
	case cl.usesData() && cl.flags()&command.Alone == 0 && (cl.data == nil || !cl.data.Blocks(args)):
		if c.add(cl); len(c.pending) == maxBatch {
			c.runPending()
		}
	default:
		c.runAfterPending(cl)
	}
}

// runAfterPending runs a command that cannot join the pending ones.
func (c *conn) runAfterPending(cl call) {
	switch c.runPending(); {
	case c.abandoned != nil:
	case !cl.usesData():
		mark := len(c.w.Buf)
		if c.runOwn(&cl); !cl.has(notQueued | whileSubscribed) {
			c.holdReply(mark)
		}
	case cl.flags()&command.Alone != 0:
		c.begin()
		c.runAlone(cl)
		c.finish(&cl)
	default:
		c.block(cl)
	}
}

// lookUp finds a command, or returns why the client cannot use it.
func (c *conn) lookUp(args [][]byte) (cl call, refusal string) {
	cl, entry := newCall(args)
	cl.db = c.nextDatabase()
	switch {
	case entry.Name == "":
		// A web page can make a browser send commands in the body of an HTTP request.
		if bytes.EqualFold(args[0], []byte("post")) || bytes.EqualFold(args[0], []byte("host:")) {
			c.end()
		}
		return cl, unknownCommand(args)
	case !entry.Accepts(len(args)):
		return cl, command.ArityError(entry.Name)
	case !c.authenticated && !cl.has(beforeAuth):
		return cl, "NOAUTH Authentication required."
	case c.onlyListens() && !cl.has(whileSubscribed):
		return cl, "ERR Can't execute '" + entry.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
	case c.multi != nil && (cl.has(notInMulti) || entry.Name == "client" && lower(args[1]) == "reply"):
		return cl, "ERR Command not allowed inside a transaction"
	case c.monitoring.Load() && cl.usesData():
		return cl, "ERR Replica can't interact with the keyspace"
	}
	if refusal = cl.denial(c.user.Load()); refusal == "" && cl.own != nil {
		refusal = c.prepareScript(&cl)
	}
	return cl, refusal
}

func unknownCommand(args [][]byte) string {
	text := fmt.Sprintf("ERR unknown command '%.128s', with args beginning with: ", args[0])
	for _, arg := range args[1:min(len(args), 4)] {
		text += fmt.Sprintf("'%.32s' ", arg)
	}
	return text + whyMissing(args[0])
}

func lower(b []byte) string { return strings.ToLower(string(b)) }

// refuse answers a command that cannot run. Inside MULTI, it makes EXEC fail.
func (c *conn) refuse(text string) {
	if c.runPending(); c.abandoned != nil {
		return
	}
	c.w.Error(text)
	c.countError(text)
	if c.multi != nil {
		c.multi = &multi{refused: true}
	}
}

// add adds a command to the pending ones.
func (c *conn) add(cl call) {
	from := len(c.keys)
	c.keys = cl.appendKeys(c.keys)
	cl.keys = c.keys[from:]
	c.pending = append(c.pending, request{w: &c.w, replies: &c.memory.replies, user: c.user.Load(), single: [1]call{cl}})
}

func (c *conn) runPending() {
	if len(c.pending) == 0 {
		return
	}
	for requests, keys := c.pending, c.keys; c.abandoned == nil; c.flush() {
		requests[0].previous = nil
		for i := 1; i < len(requests); i++ {
			requests[i].previous = &requests[i-1]
		}
		c.begin()
		c.s.submit(requests, keys)
		done := 0
		for ; done < len(requests) && !requests[done].postponed; done++ {
			keys = keys[len(requests[done].single[0].keys):]
		}
		c.finishPending(requests[:done])
		if requests = requests[done:]; len(requests) == 0 {
			break
		}
	}
	clear(c.pending)
	clear(c.keys)
	c.pending, c.keys = c.pending[:0], c.keys[:0]
}

// runAlone runs a command on all keys.
func (c *conn) runAlone(cl call) {
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.Timeout)
	defer cancel()
	ctx, finish := c.s.recordAlone(ctx, cl)
	mark := len(c.w.Buf)
	err := c.s.guard(func() error { return c.s.store.RunAlone(ctx, c.user.Load(), cl.db, cl.data, cl.args, &c.w) })
	if finish(err); err == nil {
		return
	}
	if c.w.Buf = c.w.Buf[:mark]; cl.flags()&command.Write != 0 {
		c.w.Error("UNKNOWN the command may have taken effect for some keys: " + err.Error())
	} else {
		c.w.Error(errorReply(err))
	}
}

// reset ends everything that the client has begun.
func (c *conn) reset() {
	c.multi, c.replies = nil, repliesOn
	c.unwatch()
	c.stopTracking()
	c.unsubscribeAll()
	c.stopMonitoring()
}
