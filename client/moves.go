package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

// Slots move between shards. A call that names only keys takes the layout that is in force when it
// starts, and [Client.do] retries it after a move. A call that names shards, or positions in their
// logs, belongs to the layout in which it was made. In any other it fails with errMoved, and its
// caller makes it anew.

var (
	// errMoved is the kind of such an error. It never leaves this package.
	errMoved = errors.New("hash slots have moved")
	// errReadMoved is the cause of a conflict that is no other transaction's fault.
	errReadMoved = errors.New("keys that the transaction has read may have moved to another shard")
)

// Layout returns what the client knows about the owners of the slots.
func (c clientExtras) Layout() *slots.Layout { return c.conn.Layout() }

// AwaitOwner returns when the client knows which shard owns a key.
func (c clientExtras) AwaitOwner(ctx context.Context, key string) error {
	_, _, err := c.owners(ctx, "get", slots.OfKey([]byte(key)), 0)
	return err
}

// owners returns the shards that a read of some slots must ask, and their layout. The time 0 is the
// present. It waits while a slot has no owner.
func (c *Client) owners(ctx context.Context, op string, of slots.Set, at txn.Timestamp) (l *slots.Layout, shards []wire.ShardID, err error) {
	err = c.withLayout(ctx, op, func(present *slots.Layout) (err error) {
		l = present
		shards, err = l.OwnersSince(of, cmp.Or(int64(at), math.MaxInt64))
		return err
	})
	return l, shards, err
}

// withLayout calls use with the present layout. It does so again after errMoved, and waits for
// another layout after [slots.ErrMoving].
func (c *Client) withLayout(ctx context.Context, op string, use func(*slots.Layout) error) error {
	for {
		l := c.conn.Layout()
		switch err := use(l); {
		case hasKind(err, errMoved):
		case errors.Is(err, slots.ErrMoving):
			if err := c.awaitLayout(ctx, op, l); err != nil {
				return err
			}
		case errors.Is(err, slots.ErrRemoved):
			return newError(op, "", ErrTooOld, err)
		default:
			return err
		}
	}
}

// awaitLayout asks the nodes for the successor of a layout, for a short while.
func (c *Client) awaitLayout(ctx context.Context, op string, l *slots.Layout) error {
	k := c.conn.NewCall(conn.NextLayout)
	k.Layout = l
	if err := c.do(ctx, k, op, ""); err != nil {
		return err
	}
	defer c.conn.Release(k)
	if k.Done.Result == coordinator.ResultMoved && ctx.Err() == nil {
		return nil
	}
	return c.failureOf(ctx, k, op, "")
}

// checkMoves returns a conflict unless the owners in a layout can validate all reads. Equal values
// would not do: a program may rely on the commit to fail after any write of a key that it has read.
func (b *buffer) checkMoves(l *slots.Layout) error {
	for i := range b.entries {
		if e := &b.entries[i]; e.layout != nil && e.layout != l && b.at == 0 && !l.KeptKey(e.layout, []byte(e.key), e.found) {
			return newError("commit", e.key, ErrConflict, errReadMoved)
		}
	}
	if slices.ContainsFunc(b.cursors, func(cur *cursor) bool { return cur.moved || cur.layout != nil && !l.Kept(cur.layout, cur.slots) }) {
		return newError("commit", "", ErrConflict, errReadMoved)
	}
	return nil
}

// lostByMove reports whether a move may be why the versions of a time are gone. A shard that needs
// room drops the keys that it has given away.
func (c *Client) lostByMove(err error, at txn.Timestamp) bool {
	return at != 0 && errors.Is(err, ErrTooOld) && c.conn.Layout().ChangedSince(int64(at))
}

// place lets a cursor ask the shards of the present layout.
//
// A cursor that has pages goes on with its shards if it shows the past, which stays where it was,
// or if they have kept its slots. Otherwise it begins again behind the last key. Its transaction
// then ends with a conflict, but the scan itself does not fail.
func (c *cursor) place(ctx context.Context) (err error) {
	l, q := c.c.conn.Layout(), c.request
	if l == c.layout || c.slots == nil {
		return nil
	}
	if c.rounds > 0 && (q.Time != 0 || l.Kept(c.layout, c.slots)) {
		if slices.ContainsFunc(c.shards, func(s shardCursor) bool { return s.more && l.Entry(s.next.Shard).Removed }) {
			return newError("scan", "", ErrTooOld, slots.ErrRemoved)
		}
		c.layout = l
		return nil
	}
	var shards []wire.ShardID
	if len(c.copies) > 0 {
		l, shards = c.c.holders(ctx, c.slots, q.Time)
	} else if l, shards, err = c.c.owners(ctx, "scan", c.slots, q.Time); err != nil {
		return err
	}
	if c.started {
		if c.moved = true; c.reverse {
			q.End = []byte(c.last)
		} else {
			q.Start = txn.NextKey([]byte(c.last))
		}
	}
	q.Linearizable = q.Linearizable && c.rounds == 0
	if c.limited && len(shards) > 1 {
		q.Limit = shareOf(q.Limit, len(shards))
	}
	c.count, c.bytes = 0, 0
	c.layout, c.shards = l, make([]shardCursor, len(shards))
	for i, shard := range shards {
		c.shards[i] = shardCursor{more: true, next: coordinator.Page{Shard: shard, ScanRequest: q}}
	}
	c.readCopies()
	return nil
}
