package client

import (
	"context"

	"github.com/anodekv/anode/txn"
)

// UpdateValue is [Client.Update] for functions with a result. It returns the result of the attempt
// that was committed, or the zero value and an error.
func UpdateValue[T any](ctx context.Context, c *Client, fn func(ctx context.Context, tx *Txn) (T, error), opts ...Option) (T, error) {
	return withValue(ctx, c, "update", false, fn, opts)
}

// ViewValue is [Client.View] for functions with a result.
func ViewValue[T any](ctx context.Context, c *Client, fn func(ctx context.Context, tx *Txn) (T, error), opts ...Option) (T, error) {
	return withValue(ctx, c, "view", true, fn, opts)
}

func withValue[T any](ctx context.Context, c *Client, op string, readOnly bool, fn func(context.Context, *Txn) (T, error), opts []Option) (T, error) {
	var v, zero T
	if fn == nil {
		return zero, c.run(ctx, op, readOnly, nil, opts)
	}
	err := c.run(ctx, op, readOnly, func(ctx context.Context, tx *Txn) (err error) {
		v, err = fn(ctx, tx)
		return err
	}, opts)
	if err != nil {
		return zero, err
	}
	return v, nil
}

// GetMulti returns the values of several keys, in the same order. It asks all shards at once. The
// value of a key that does not exist is nil.
//
// All values are those of one instant during the call, so they show each transaction whole or not
// at all. For several keys, it is a [Client.View] with one [Txn.GetAll], and costs the same.
func (c *Client) GetMulti(ctx context.Context, keys ...string) ([][]byte, error) {
	for _, key := range keys {
		if err := c.checkKey("get", key); err != nil {
			return nil, err
		}
	}
	switch len(keys) {
	case 0:
		return nil, nil
	case 1:
		k, err := c.read(ctx, "get", txn.ReadOptions{Linearizable: true}, keys...)
		if err != nil {
			return nil, err
		}
		defer c.conn.Release(k)
		return [][]byte{valueOrNil(k.Done.Values[0].Value, k.Done.Values[0].Found)}, nil
	}
	return ViewValue(ctx, c, func(ctx context.Context, tx *Txn) ([][]byte, error) {
		tx.consistency.unobserved = true
		return tx.GetAll(ctx, keys...)
	})
}

// valueOrNil returns a value as the API does for several keys: nil for a key that does not exist,
// and an empty slice for an empty value.
func valueOrNil(value []byte, exists bool) []byte {
	switch {
	case !exists:
		return nil
	case value == nil:
		return []byte{}
	}
	return value
}
