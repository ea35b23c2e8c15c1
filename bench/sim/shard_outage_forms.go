package sim

import (
	"cmp"
	"context"
	"math"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// paymentForm is one way to write a call that needs the faulty shard.
type paymentForm struct {
	name string
	call func(context.Context, *client.Client, *payment) error
	// fees has the shards to whose hot keys it adds 1.
	fees []wire.ShardID
	// readOnly forms move no money. A single one uses only the faulty shard.
	readOnly, single bool
	// takesNoTurn means that it never queues at a healthy shard.
	takesNoTurn bool
}

var paymentForms = []paymentForm{
	{name: "additions", takesNoTurn: true, call: update(addAll)},
	{name: "reads and writes", takesNoTurn: true, call: update(rewriteAll)},
	{name: "puts", takesNoTurn: true, call: update(func(ctx context.Context, tx *client.Txn, p *payment) error { // for the fast path
		return cmp.Or(tx.Put(ctx, p.account, txn.Number(1)), tx.Put(ctx, p.payee, txn.Number(1)))
	})},
	{name: "conditions", takesNoTurn: true, call: update(func(ctx context.Context, tx *client.Txn, p *payment) error {
		return cmp.Or(tx.AddWithin(ctx, p.account, 1, 0, math.MaxInt64), tx.PutIfAbsent(ctx, p.payee, txn.Number(1)))
	})},
	{name: "addition to a hot key", takesNoTurn: true, fees: []wire.ShardID{0}, call: update(addAll)},
	{name: "addition to a hot key of the faulty shard", takesNoTurn: true, fees: []wire.ShardID{faultyShard}, call: update(addAll)},
	{name: "additions to two hot keys", fees: []wire.ShardID{0, 1}, call: update(addAll)},
	{name: "additions to hot keys here and there", fees: []wire.ShardID{0, faultyShard}, call: update(addAll)},
	{name: "reads with a hot key", fees: []wire.ShardID{0}, call: update(rewriteAll)},
	{name: "read of a hot key, then other reads", fees: []wire.ShardID{0}, call: update(rewriteEach)},
	{name: "read of a hot key, and additions", fees: []wire.ShardID{0}, call: update(rewriteFee)},
	{name: "pipelined reads", fees: []wire.ShardID{0}, call: update(rewriteAll, client.Pipelined())},
	{name: "pipelined read, and additions", fees: []wire.ShardID{0}, call: update(rewriteFee, client.Pipelined())},
	{name: "pipelined at the faulty shard", fees: []wire.ShardID{faultyShard}, call: update(rewriteFee, client.Pipelined())},
	{name: "hot key that is only read", call: update(func(ctx context.Context, tx *client.Txn, p *payment) error {
		return cmp.Or(errorOf(tx.GetAll(ctx, p.hot)), addAll(ctx, tx, p))
	})},
	{name: "scan of a hot key", call: update(func(ctx context.Context, tx *client.Txn, p *payment) error {
		for _, err := range tx.Scan(ctx, client.ScanOptions{Prefix: p.hot}) {
			if err != nil {
				return err
			}
		}
		return addAll(ctx, tx, p)
	})},
	{name: "put", takesNoTurn: true, single: true, call: func(ctx context.Context, db *client.Client, p *payment) error {
		return db.Put(ctx, p.payee, txn.Number(1))
	}},
	{name: "view", readOnly: true, call: func(ctx context.Context, db *client.Client, p *payment) error {
		return db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
			return cmp.Or(errorOf(tx.GetAll(ctx, p.hot)), errorOf(tx.GetAll(ctx, p.account, p.payee)))
		})
	}},
	{name: "scan of all shards", readOnly: true, call: func(ctx context.Context, db *client.Client, _ *payment) error {
		return errorOf(db.Scan(ctx, client.ScanOptions{Limit: 4, Reverse: true}))
	}},
	{name: "count", readOnly: true, call: func(ctx context.Context, db *client.Client, _ *payment) error {
		return errorOf(db.Count(ctx, ""))
	}},
	{name: "snapshot", takesNoTurn: true, readOnly: true, call: func(ctx context.Context, db *client.Client, p *payment) error {
		s, err := db.Snapshot(ctx)
		if err != nil {
			return err
		}
		return errorOf(s.GetAll(ctx, p.hot, p.payee))
	}},
}

// update returns the call that runs a function as a transaction.
func update(fn func(context.Context, *client.Txn, *payment) error, opts ...client.Option) func(context.Context, *client.Client, *payment) error {
	return func(ctx context.Context, db *client.Client, p *payment) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error { return fn(ctx, tx, p) }, opts...)
	}
}

func addAll(ctx context.Context, tx *client.Txn, p *payment) error {
	return addOne(ctx, tx, p.written()...)
}

func rewriteAll(ctx context.Context, tx *client.Txn, p *payment) error {
	return increment(ctx, tx, p.written()...)
}

func rewriteEach(ctx context.Context, tx *client.Txn, p *payment) error {
	return cmp.Or(increment(ctx, tx, p.fees...), increment(ctx, tx, p.account), increment(ctx, tx, p.payee))
}

func rewriteFee(ctx context.Context, tx *client.Txn, p *payment) error {
	return cmp.Or(increment(ctx, tx, p.fees...), addOne(ctx, tx, p.account, p.payee))
}

func addOne(ctx context.Context, tx *client.Txn, keys ...string) (err error) {
	for _, key := range keys {
		err = cmp.Or(err, tx.Add(ctx, key, 1))
	}
	return err
}

// increment reads numbers, and writes the next ones.
func increment(ctx context.Context, tx *client.Txn, keys ...string) error {
	values, err := tx.GetAll(ctx, keys...)
	for i, value := range values {
		n, _ := txn.ParseNumber(value)
		err = cmp.Or(err, tx.Put(ctx, keys[i], txn.Number(n+1)))
	}
	return err
}
