package users

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
)

// ErrOff means that a node would send the secrets in user records in plaintext.
var ErrOff = errors.New("users need encryption on all nodes")

// settleWait is how long a deposed leader may act on old permissions, by a clock that is a little
// slow.
const settleWait = time.Duration(perm.ConfirmedFor + perm.ConfirmedFor/50)

// Write stores records at all shards, and also those of other shards that a shard lacks. A record
// has no effect unless it supersedes the stored one. When Write returns nil, the records are on the
// disks of all shards, and no leader acts on older ones.
//
// After a [*ShardsError], some shards may have the records, and the others get them by themselves
// when they work again. Write waits for a shard until the context ends.
func Write(ctx context.Context, c *client.Client, records ...perm.Record) error {
	return write(ctx, extra.Of(c), records)
}

func write(ctx context.Context, c cluster, records []perm.Record) error {
	for i := range records {
		if err := records[i].Check(); err != nil {
			return err
		}
	}
	r := newReader(c)
	if deadline, ok := ctx.Deadline(); ok { // a shard that is down must leave time to write to the others
		r.patience = min(r.patience, time.Until(deadline)/4)
	}
	before, err := r.Read(ctx)
	if e, ok := errors.AsType[*ShardsError](err); ok && (e.Reached == 0 || errors.Is(err, client.ErrUnsupported)) {
		return err
	}
	complete := err == nil
	after, err := before.Admit(slices.SortedStableFunc(slices.Values(records), func(a, b perm.Record) int { return room(&a) - room(&b) })...)
	if err != nil {
		return err
	}
	if names, err := c.PlaintextNodes(ctx); err != nil {
		return fmt.Errorf("nothing was changed, because the nodes could not be asked whether they encrypt: %w", err)
	} else if len(names) > 0 {
		return fmt.Errorf("%w, and it is off on %s: set encryption to on or required there, and restart", ErrOff, strings.Join(names, ", "))
	}
	given := perm.Table{}.Merge(records...)
	if err := r.writeServing(ctx, after, given); err != nil {
		return err
	}
	narrows := func(u perm.Record) bool { return before.Get(u.ID) != nil }
	if !complete || len(records) == 0 || slices.ContainsFunc(records, narrows) {
		time.Sleep(settleWait)
	}
	return nil
}

// writeServing writes to the shards that serve, and then to those that have begun to meanwhile. A
// shard that takes slots after that gets the records of their source first.
func (r *Reader) writeServing(ctx context.Context, all, given perm.Table) error {
	var written []wire.ShardID
	for shards := r.cluster.Serving(); len(shards) > 0; {
		if err := r.eachShard(shards, func(shard wire.ShardID) error { return r.writeShard(ctx, shard, all, given) }); err != nil {
			return err
		}
		written = append(written, shards...)
		serving, err := r.cluster.ConfirmServing(ctx)
		if err != nil && !errors.Is(err, client.ErrDenied) { // a sender that has revoked itself learns no more
			return &ShardsError{Reached: len(written), Failed: []error{err}}
		}
		shards = slices.DeleteFunc(serving, func(shard wire.ShardID) bool { return slices.Contains(written, shard) })
	}
	return nil
}

// writeShard sends what a shard lacks of a table. It also sends the given records that the shard
// has, because only the answer says that they are on its disks.
func (r *Reader) writeShard(ctx context.Context, shard wire.ShardID, all, given perm.Table) error {
	var rest, admins []*perm.Record
	for u := range all.All() {
		switch {
		case given.Get(u.ID) == nil && !r.shards[shard].Lacks(u):
		case r.shards[shard].Get(u.ID).IsAdmin() && !u.IsAdmin():
			admins = append(admins, u) // last, because one may be the sender's
		default:
			rest = append(rest, u)
		}
	}
	slices.SortStableFunc(rest, func(a, b *perm.Record) int { return room(a) - room(b) })
	for rest = append(rest, admins...); len(rest) > 0; {
		page, _ := perm.Page(slices.Values(rest))
		if err := r.cluster.SetUsers(ctx, shard, page); err != nil {
			return err
		}
		rest = rest[len(page):]
	}
	return nil
}

// room orders revocations before the records for which they make room.
func room(r *perm.Record) int {
	if r.Revoked {
		return 0
	}
	return 1
}
