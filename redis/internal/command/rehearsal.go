package command

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

const (
	// A rehearsal goes on while at least leastRehearsed commands need it, for up to maxRehearsals
	// rounds. It leaves out commands with more than maxRehearsedArgs arguments.
	leastRehearsed   = 3
	maxRehearsals    = 6
	maxRehearsedArgs = 1024
	// A script reads up to maxListedKeys of the keys that it lists, and up to maxListedBytes.
	maxListedKeys  = 1 << 16
	maxListedBytes = 8 << 20
)

// errUnread ends a command in a rehearsal.
var errUnread = errors.New("the command needs a round trip")

// Rehearsal lets the commands of a transaction share their round trips. Each runs without an effect
// until it needs something from a shard. Then all of that is read together, and they run again.
// Commands do not see each other's writes here, so later they may still have to read.
type Rehearsal struct {
	calls []rehearsed
	keys  []string
	scans []extra.Query
}

type rehearsed struct {
	cmd  *Command
	user *acl.User
	db   encoding.DB
	args [][]byte
}

// readsElements has the commands that usually read more than their keys.
var readsElements = func() map[*Command]bool {
	m, others := map[*Command]bool{}, strings.Fields("hlen scard llen zcard xlen lpush rpush lpushx rpushx xadd")
	for _, cmd := range slices.Concat(hashCommands, setCommands, listCommands, sortedSetCommands, streamCommands) {
		m[cmd] = !slices.Contains(others, cmd.Name)
	}
	return m
}()

// Add adds a command, if it may gain from a rehearsal.
func (r *Rehearsal) Add(u *acl.User, db encoding.DB, cmd *Command, args [][]byte) {
	if last := len(r.calls) - 1; readsElements[cmd] && len(args) <= maxRehearsedArgs &&
		(last < 0 || !slices.EqualFunc(r.calls[last].args, args, bytes.Equal)) {
		r.calls = append(r.calls, rehearsed{cmd, u, db, args})
	}
}

// Rehearse reads what the commands will need, until the transaction has read limit bytes.
func (s *Store) Rehearse(ctx context.Context, tx *client.Txn, r Rehearsal, limit int) error {
	if len(r.calls) < leastRehearsed {
		return nil
	}
	return (&Rehearsal{calls: r.calls}).run(ctx, s, tx, limit)
}

func (r *Rehearsal) run(ctx context.Context, s *Store, tx *client.Txn, limit int) (err error) {
	var w resp.Writer
	for n := 0; err == nil && n < maxRehearsals && len(r.calls) >= leastRehearsed; n++ {
		r.keys, r.scans = nil, nil
		r.calls = slices.DeleteFunc(r.calls, func(p rehearsed) bool {
			before := len(r.keys) + len(r.scans)
			w.Buf = w.Buf[:0]
			c := call{ctx: ctx, store: s, tx: tx, user: p.user, db: p.db, name: p.cmd.Name, args: p.args, w: &w, rehearsal: r}
			_ = c.execute(p.cmd) // the real run meets the same errors
			return len(r.keys)+len(r.scans) == before
		})
		slices.Sort(r.keys)
		if err = extra.Of(tx).Prefetch(ctx, slices.Compact(r.keys), limit); err == nil {
			err = extra.Of(tx).PrefetchPages(ctx, r.scans, limit)
		}
	}
	return err
}

// rehearseRead ends a rehearsed command if its transaction does not know some keys.
func (c *call) rehearseRead(keys []string) {
	if r := c.rehearsal; r != nil && slices.ContainsFunc(keys, func(key string) bool { return !extra.Of(c.tx).Known(key) }) {
		r.keys = append(r.keys, keys...)
		check(errUnread)
	}
}

// rehearseScan ends a rehearsed command unless its transaction has all that a query needs.
func (c *call) rehearseScan(q extra.Query) {
	if r := c.rehearsal; r != nil {
		fetched, enough := extra.Of(c.tx).HasPage(q)
		if !fetched && !slices.Contains(r.scans[max(len(r.scans)-fewKeys, 0):], q) {
			r.scans = append(r.scans, q)
		}
		if !enough {
			check(errUnread)
		}
	}
}

// rehearseOpen ends a rehearsed command at a collection that was renamed to another shard. If the
// shard of its elements is down, the server has to know which command needs it.
func (c *call) rehearseOpen(key string, id encoding.ID) {
	if db := c.store.db; c.rehearsal != nil && id.Tag != key && db.ShardOf(key) != db.ShardOf(id.Owner()) {
		check(errUnread)
	}
}

// readListed reads the keys that a script has listed, because it will use them one by one.
func (c *call) readListed(names []string) {
	if !c.inScript {
		return
	}
	keys := make([]string, min(len(names), maxListedKeys))
	for i := range keys {
		keys[i] = c.storedKey([]byte(names[i]))
	}
	check(extra.Of(c.tx).Prefetch(c.ctx, keys, maxListedBytes))
}
