package redis

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
	"github.com/anodekv/anode/txn"
)

// draining are the commands with which programs work off data. They may use the reserve of a full
// shard.
var draining = strings.Fields(`del unlink getdel getex flushdb flushall rename renamenx move
	expire expireat pexpire pexpireat persist hdel srem spop smove
	lpop rpop lmpop blpop brpop blmpop lmove blmove rpoplpush brpoplpush lrem ltrim
	zrem zremrangebyscore zremrangebyrank zremrangebylex zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop
	xreadgroup xack xclaim xautoclaim xdel xtrim xgroup`)

// fullShard returns the shard that has refused a transaction for lack of memory.
func fullShard(err error) (shard uint32, ok bool) {
	o, ok := errors.AsType[client.Obstacle](err)
	return uint32(o.Group), ok && o.Reason == txn.ReserveFull && errors.Is(err, client.ErrOverloaded)
}

// drains reports whether all writes of a request that has run are draining. As in Redis, the first
// write of a script decides for the others.
func (r *request) drains() bool {
	return !slices.ContainsFunc(r.calls(), func(cl call) bool {
		if cl.eval != nil {
			return cl.eval.firstWrite != "" && !slices.Contains(draining, cl.eval.firstWrite)
		}
		return cl.flags()&command.Write != 0 && (cl.data == nil || !slices.Contains(draining, cl.data.Name))
	})
}

// repeatDraining is [server.repeat]. If a shard is full and the requests drain it, they are retried
// and ask for its reserve.
func (s *server) repeatDraining(ctx context.Context, requests []*request, writes bool, attempt func(context.Context, *client.Txn) error, mayQueue bool) error {
	var asked []uint32
	err := s.repeat(ctx, requests, writes, attempt, mayQueue)
	for err != nil {
		shard, full := fullShard(err)
		if !full || slices.Contains(asked, shard) || slices.ContainsFunc(requests, func(r *request) bool { return !r.drains() }) {
			break
		}
		asked = append(asked, shard)
		err = s.repeat(ctx, requests, writes, s.withReserves(asked, attempt), mayQueue)
	}
	return err
}

func (s *server) withReserves(shards []uint32, attempt func(context.Context, *client.Txn) error) func(context.Context, *client.Txn) error {
	return func(ctx context.Context, tx *client.Txn) error {
		err := attempt(ctx, tx)
		for i := 0; err == nil && i < len(shards); i++ {
			err = tx.Delete(ctx, s.store.ReservedAt(txn.ReserveKind, shards[i]))
		}
		return err
	}
}
