package client

import (
	"context"
	"errors"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// Limits of one transaction of [Client.DeletePrefix]. Its scan also reads the values.
const (
	deleteBatchKeys       = 1000
	deleteBatchKeyBytes   = txn.BasicTransactionKeyBytes / 2
	deleteBatchValueBytes = 16 << 20
)

// DeletePrefix deletes the keys that begin with a prefix, and returns how many it has found and
// deleted. The prefix must not be empty.
//
// It is not atomic. It deletes up to 1,000 keys at a time, in ascending order, so others can see a
// part of the keys gone, and a key that is written meanwhile may stay. After an error the number is
// that of the keys that are certainly deleted. Call it again for the rest. To delete all keys or
// none, scan and delete them in one [Client.Update].
func (c *Client) DeletePrefix(ctx context.Context, prefix string) (int64, error) {
	const op = "delete prefix"
	if prefix == "" {
		return 0, newError(op, "", ErrInvalid, errors.New("the prefix is empty, and would delete all keys"))
	}
	if prefix[0] == topology.ReservedByte && !c.reservedKeys {
		return 0, newError(op, prefix, ErrInvalid, ErrReservedKey)
	}
	return observe(ctx, c, Op{op, prefix}, func(ctx context.Context, _ *Result) (total int64, err error) {
		for n, start := int64(0), prefix; start != "" && err == nil; total += n {
			n, start, err = linkedClient{c}.DeleteBatch(ctx, prefix, start)
		}
		if e, ok := asError(err); ok {
			e.Op = op
		}
		return total, err
	})
}

// DeleteBatch deletes the first keys with a prefix from start on. It returns the next start, or ""
// after the last key.
func (c linkedClient) DeleteBatch(ctx context.Context, prefix, start string) (n int64, next string, err error) {
	keys, next, err := c.findBatch(ctx, ScanOptions{Prefix: prefix, Start: start, Limit: deleteBatchKeys})
	if err == nil && len(keys) > 0 {
		err = c.Update(ctx, func(ctx context.Context, tx *Txn) error {
			for _, key := range keys {
				_ = tx.Delete(ctx, key) // the commit fails with its error
			}
			return nil
		})
	}
	if err != nil {
		return 0, "", err
	}
	return int64(len(keys)), next, nil
}

// findBatch finds the present keys, and validates nothing. So writers in the range cause no
// conflicts, and it needs no old versions, for which a full shard has little room.
func (c *Client) findBatch(ctx context.Context, opts ScanOptions) (keys []string, next string, _ error) {
	cur, err := c.newCursor(&opts, readTime{})
	if err != nil {
		return nil, "", err
	}
	cur.unvalidated = true
	for keyBytes, valueBytes := 0, 0; ; {
		pair, err := cur.peek(ctx)
		if pair == nil {
			return keys, "", err
		}
		key := string(pair.Key)
		cur.pass(key)
		keys, keyBytes, valueBytes = append(keys, key), keyBytes+len(key), valueBytes+len(pair.Value)
		if len(keys) == deleteBatchKeys || keyBytes > deleteBatchKeyBytes || valueBytes > deleteBatchValueBytes {
			return keys, key + "\x00", nil
		}
	}
}
