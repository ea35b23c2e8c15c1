package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/script"
)

const (
	// maxQueued bounds the memory of the commands between MULTI and EXEC, and that of watched keys.
	maxQueued = 128 << 20
	// overhead is about how much memory an argument takes besides its bytes.
	overhead = 64
)

// errWatched means that a watched key has changed.
var errWatched = errors.New("a watched key has changed")

// multi is the commands between MULTI and EXEC.
type multi struct {
	calls   []call
	db      encoding.DB // of the next call
	bytes   int
	scripts map[*script.Script]bool // those that bytes includes
	refused bool                    // a command could not be queued
	watched *client.Txn             // set by EXEC, or nil
	// watchedKeys are those that watched has read.
	watchedKeys map[string]bool
	// deferred has the commands about the connection or the server. They run after the commit,
	// because a transaction can run several times and can fail.
	deferred []deferred
}

type deferred struct {
	call
	at int // where its reply belongs
}

// isConditional reports whether r is an EXEC after WATCH.
func (r *request) isConditional() bool { return r.multi != nil && r.multi.watched != nil }

func (c *conn) beginMulti([][]byte) {
	if c.multi != nil {
		c.w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.multi = &multi{db: c.database()}
	c.w.OK()
}

func (c *conn) queue(cl call) {
	m := c.multi
	for _, arg := range cl.args {
		m.bytes += len(arg) + overhead
	}
	if e := cl.eval; e != nil && e.script != nil && !m.scripts[e.script] {
		if m.scripts == nil {
			m.scripts = map[*script.Script]bool{}
		}
		m.scripts[e.script] = true
		m.bytes += e.script.Bytes
	}
	if m.bytes > maxQueued {
		c.refuse(fmt.Sprintf("ERR the commands after MULTI take more than %d bytes", maxQueued))
		return
	}
	if err := c.memory.queued.Set(2 * m.bytes); err != nil { // keys are copied again
		c.refuse(errorReply(err))
		return
	}
	cl.args = cloneArgs(cl.args)
	cl.keys = cl.appendKeys(nil)
	m.calls = append(m.calls, cl)
	m.followSelect(&cl)
	c.w.Status("QUEUED")
}

func (c *conn) discard([][]byte) {
	if c.multi == nil {
		c.w.Error("ERR DISCARD without MULTI")
		return
	}
	c.multi = nil
	c.unwatch()
	c.w.OK()
}

func (c *conn) exec([][]byte) {
	m, watchFailed := c.multi, c.watchFailed
	if m == nil {
		c.w.Error("ERR EXEC without MULTI")
		return
	}
	m.watched, m.watchedKeys, c.multi = c.watched, c.watchedKeys, nil
	denial := c.watchDenial()
	defer c.unwatch()
	if denial != "" {
		c.w.Error("EXECABORT Transaction discarded because of: " + denial)
		return
	}
	if m.refused || watchFailed {
		c.w.Error("EXECABORT Transaction discarded because of previous errors.")
		return
	}
	var keys []string
	for _, cl := range m.calls {
		keys = append(keys, cl.keys...)
	}
	requests := []request{{w: &c.w, replies: &c.memory.replies, user: c.user.Load(), multi: m}}
	if c.s.submit(requests, keys); requests[0].err == nil && len(m.deferred) > 0 {
		c.runDeferred(m.deferred)
	}
}

// runDeferred runs commands, and inserts their replies among those of the transaction.
func (c *conn) runDeferred(calls []deferred) {
	replies, from := bytes.Clone(c.w.Buf), 0
	c.w.Buf = c.w.Buf[:0]
	for _, d := range calls {
		c.w.Buf, from = append(c.w.Buf, replies[from:d.at]...), d.at
		if err := c.memory.replies.Set(cap(c.w.Buf) + len(replies)); err != nil {
			c.w.Error(errorReply(err))
		} else if !d.refused(c.user.Load(), &c.w) {
			d.own.run(c, d.args)
		}
	}
	c.w.Buf = append(c.w.Buf, replies[from:]...)
}

// watch reads keys, so that EXEC can validate these reads. That covers the elements of a
// collection, because every change of an element also writes the collection's key.
func (c *conn) watch(args [][]byte) {
	if c.multi != nil {
		c.w.Error("ERR WATCH inside MULTI is not allowed")
		return
	}
	refusal := watchKeys.Refusal(c.user.Load(), args)
	if refusal == "" {
		if err := c.readWatched(args[1:]); err != nil {
			refusal = errorReply(err)
		}
	}
	if refusal != "" {
		c.failWatch()
		c.w.Error(refusal)
		return
	}
	c.w.OK()
}

// failWatch makes the next EXEC fail. The client may have sent that already, and it must not run
// without its condition.
func (c *conn) failWatch() {
	c.unwatch()
	c.watchFailed = true
}

// watchKeys finds the keys among the arguments of WATCH.
var watchKeys = command.Command{Name: "watch", Positions: command.Positions{First: 1, Last: -1, Step: 1}}

// watchDenial returns an error if the user has lost the right to a watched key. EXEC would tell
// whether it has changed.
func (c *conn) watchDenial() string {
	u := c.user.Load()
	for key := range c.watchedKeys {
		if name, _ := encoding.Name(key); !u.May(acl.Read, name) {
			return u.DenyKey("exec", acl.Read, name)
		}
	}
	return ""
}

func (c *conn) readWatched(names [][]byte) error {
	if c.watched == nil {
		c.watched, c.watchedKeys = c.s.db.Begin(), map[string]bool{}
		c.memory.watched.Release()
		extra.Of(c.watched).SetMeter(&c.memory.watched)
		extra.Of(c.watched).SetUnobserved()
	}
	var keys []string
	for _, name := range names {
		if key := encoding.Key(c.database(), name); !c.watchedKeys[key] {
			keys, c.watchedKeys[key] = append(keys, key), true
		}
	}
	ctx, cancel := context.WithTimeout(c.s.ctx, c.s.Timeout)
	defer cancel()
	for part := range slices.Chunk(keys, maxBatch) {
		if _, err := c.watched.GetAll(ctx, part...); err != nil {
			return err
		}
		if c.memory.watched.Held() > maxQueued {
			return fmt.Errorf("the watched keys and their values take more than %d bytes", maxQueued)
		}
	}
	return nil
}

func (c *conn) unwatch() {
	if c.watched != nil {
		c.watched.Rollback() // or the shards would keep old versions for it
	}
	c.watched, c.watchedKeys, c.watchFailed = nil, nil, false
}

// commitIfUnchanged runs fn as a transaction that also validates the watched keys. It returns
// errWatched if they have changed.
//
// After another conflict it needs the turns of Update. A script needs its consistent reads, because
// the watched values may belong to no state.
func (s *server) commitIfUnchanged(ctx context.Context, requests []*request, fn func(context.Context, *client.Txn) error) error {
	m := requests[0].multi
	if len(runnableScripts(requests)) > 0 {
		return s.updateIfUnchanged(ctx, m, fn)
	}
	tx := m.watched.Fork()
	defer tx.Rollback()
	err := fn(ctx, tx)
	if err == nil {
		err = tx.Commit(ctx)
	}
	switch {
	case err == nil || mayHaveCommitted(err) || ctx.Err() != nil:
		return err
	case errors.Is(s.checkWatched(ctx, m.watched), errWatched):
		return errWatched
	case !errors.Is(err, client.ErrConflict):
		return err
	}
	return s.updateIfUnchanged(ctx, m, fn)
}

// updateIfUnchanged is commitIfUnchanged with an Update. Each attempt reads the watched keys, and
// checks that they had not changed until then. Its commit checks the rest of the time.
func (s *server) updateIfUnchanged(ctx context.Context, m *multi, fn func(context.Context, *client.Txn) error) error {
	keys := slices.Collect(maps.Keys(m.watchedKeys))
	return s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if err := extra.Of(tx).ReadVersions(ctx, keys); err != nil {
			return err
		}
		if err := s.checkWatched(ctx, m.watched); err != nil {
			tx.Rollback() // or Update would validate its reads
			return err
		}
		return fn(ctx, tx)
	})
}

// checkWatched returns errWatched if a watched key has changed. A validation also fails while a
// transaction has only locked the key. A read waits for that lock, so the key has to fail again.
func (s *server) checkWatched(ctx context.Context, watched *client.Txn) error {
	for awaited := map[string]bool{}; ; {
		err := watched.Fork().Commit(ctx)
		e, failed := errors.AsType[*client.Error](err)
		switch {
		case !failed || !errors.Is(e, client.ErrConflict):
			return err
		case awaited[e.Key]:
			return errWatched
		}
		awaited[e.Key] = true
		_, _ = s.db.Get(ctx, e.Key) // if the shard is unavailable, the validation shows that
	}
}
