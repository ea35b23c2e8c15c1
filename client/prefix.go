package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

// Limits of one transaction of [Client.DeletePrefix].
const (
	deleteBatchKeys     = 1000
	deleteBatchKeyBytes = txn.BasicTransactionKeyBytes / 2
	// deleteFewKeys is for a transaction that reads its keys. It then fits the reserve for deletes.
	deleteFewKeys = 32
	// deleteScanAttempts is enough for a transaction that scans its keys to get a turn.
	deleteScanAttempts = 4
)

// deleteListed is how many keys it holds in memory.
const deleteListed = 4 * deleteBatchKeys

// DeletePrefix deletes the keys that begin with a prefix, and returns how many it has deleted. A
// key that another call deletes first does not count. The prefix must not be empty. If it contains
// a whole hash tag, only that shard is needed. The call finishes even while other clients add keys.
//
// It is not atomic. It deletes up to 1,000 keys at a time, in ascending order, so readers can see a
// part of the keys gone, and a key that is written meanwhile may stay. After an error, the number
// counts only the keys that are certainly deleted. Call it again for the rest. To delete all keys
// or none, scan and delete them in one [Client.Update].
func (c *Client) DeletePrefix(ctx context.Context, prefix string) (int64, error) {
	const op = "delete prefix"
	if prefix == "" {
		return 0, newError(op, "", ErrInvalid, errors.New("the prefix is empty, and would delete all keys"))
	}
	if prefix[0] == topology.ReservedByte && !c.reservedKeys {
		return 0, newError(op, prefix, ErrInvalid, ErrReservedKey)
	}
	return observe(ctx, c, Op{op, prefix}, func(ctx context.Context, _ *Result) (total int64, err error) {
		err = clientExtras{c}.DeleteInSteps(ctx, prefix, 0, func(keys int) { total += int64(keys) })
		if e, ok := asError(err); ok {
			e.Op = op
		}
		return total, err
	})
}

// deletion is one call of DeletePrefix. Writers can add keys faster than it deletes them.
type deletion struct {
	c        *Client
	prefix   string
	timeout  time.Duration
	progress func(keys int)
}

// DeleteInSteps is [Client.DeletePrefix] with a timeout for each request, or none if that is 0. It
// calls progress with the number of keys that each transaction has deleted.
func (c clientExtras) DeleteInSteps(ctx context.Context, prefix string, timeout time.Duration, progress func(keys int)) error {
	d := deletion{c.Client, prefix, timeout, progress}
	return d.empty(ctx, prefix, "")
}

// empty deletes the keys of a range. It ends a long range at its present last key, and halves it.
// So each place at which writers append soon lies beyond the end of a range, and is left behind.
func (d *deletion) empty(ctx context.Context, start, end string) error {
	keys, err := d.list(ctx, ScanOptions{Start: start, End: end, Limit: deleteListed})
	var last []string
	if err == nil && len(keys) == deleteListed {
		start = keys[len(keys)-1] + "\x00"
		last, err = d.list(ctx, ScanOptions{Start: start, End: end, Limit: 1, Reverse: true})
	}
	for err == nil && len(keys) > 0 {
		keys, err = d.deleteSome(ctx, keys)
	}
	if err != nil || last == nil {
		return err
	}
	middle := keyBetween(start[:len(start)-1], last[0])
	if err := d.empty(ctx, start, middle); err != nil {
		return err
	}
	return d.empty(ctx, middle, last[0]+"\x00")
}

// keyBetween returns a key above low and not above high, halfway in the first byte that differs.
func keyBetween(low, high string) string {
	for i := range len(low) {
		if low[i] != high[i] {
			return high[:i] + string([]byte{high[i] - (high[i]-low[i])/2})
		}
	}
	return high[:len(low)+1]
}

// step returns the context for one request.
func (d *deletion) step(ctx context.Context) (context.Context, context.CancelFunc) {
	if d.timeout == 0 {
		return ctx, func() {}
	}
	return d.c.env.WithTimeout(ctx, d.timeout)
}

// list finds the present keys, and validates nothing. So writers in the range cause no conflicts,
// and it needs no old versions, for which a full shard has little room.
func (d *deletion) list(ctx context.Context, of ScanOptions) (keys []string, _ error) {
	of.Prefix, of.KeysOnly = d.prefix, true
	cur, err := d.c.newCursor(&of, readTime{})
	if err != nil {
		return nil, err
	}
	cur.unvalidated = true
	for len(keys) < of.Limit {
		step, cancel := d.step(ctx)
		pair, err := cur.peek(step)
		if cancel(); pair == nil {
			return keys, err
		}
		keys = append(keys, string(pair.Key))
		cur.pass(keys[len(keys)-1])
	}
	return keys, nil
}

// deleteSome deletes the first keys in one transaction. That checks which of them still exist.
func (d *deletion) deleteSome(ctx context.Context, keys []string) (rest []string, err error) {
	n := 0
	for bytes := 0; n < min(len(keys), deleteBatchKeys) && bytes <= deleteBatchKeyBytes; n++ {
		bytes += len(keys[n])
	}
	ctx, cancel := d.step(ctx)
	defer cancel()
	var done deletedBatch
	if n > deleteFewKeys {
		done, err = UpdateValue(ctx, d.c, func(ctx context.Context, tx *Txn) (deletedBatch, error) {
			tx.consistency.unobserved = true
			return d.deleteScanned(ctx, tx, keys[:n])
		}, Attempts(deleteScanAttempts))
	}
	// To validate a scan takes old versions, which a full shard may lack.
	if n <= deleteFewKeys || isConflict(err) || errors.Is(err, ErrTooOld) {
		done, err = UpdateValue(ctx, d.c, func(ctx context.Context, tx *Txn) (deletedBatch, error) {
			tx.consistency.unobserved = true
			return deleteRead(ctx, tx, keys[:min(n, deleteFewKeys)])
		})
	}
	if err != nil {
		return nil, err
	}
	d.progress(done.deleted)
	missed, err := d.stillThere(ctx, done.unseen)
	return slices.Concat(missed, keys[done.passed:]), err
}

// stillThere returns those of some keys that may exist, by a linearizable read.
func (d *deletion) stillThere(ctx context.Context, keys []string) (there []string, _ error) {
	if len(keys) == 0 {
		return nil, nil
	}
	k, err := d.c.read(ctx, "get", txn.ReadOptions{Linearizable: true}, keys...)
	if hasKind(err, ErrTooLarge) {
		return keys, nil
	} else if err != nil {
		return nil, err
	}
	defer d.c.conn.Release(k)
	for i, key := range keys {
		if k.Done.Values[i].Found {
			there = append(there, key)
		}
	}
	return there, nil
}

// deletedBatch says how many listed keys a transaction has passed, and how many of them it has
// deleted.
type deletedBatch struct {
	passed, deleted int
	// unseen are the keys whose absence it has not validated, because that takes old versions. The
	// answer may have come from a leader that was replaced.
	unseen []string
}

// deleteScanned deletes those of some sorted keys that a scan finds, so it fetches no values. It
// stops early if many new keys lie between them.
func (d *deletion) deleteScanned(ctx context.Context, tx *Txn, keys []string) (done deletedBatch, _ error) {
	of := ScanOptions{Prefix: d.prefix, Start: keys[0], End: keys[len(keys)-1] + "\x00", Limit: 2 * len(keys), KeysOnly: true}
	var found []string
	for pair, err := range tx.Scan(ctx, of) {
		if err != nil {
			return done, err
		}
		found = append(found, pair.Key)
	}
	for _, key := range keys {
		if len(found) == of.Limit && key > found[len(found)-1] {
			break
		}
		done.passed++
		if _, exists := slices.BinarySearch(found, key); exists {
			done.deleted++
			_ = tx.Delete(ctx, key) // the commit fails with its error
		}
	}
	return done, nil
}

// deleteRead deletes those of some keys that a read finds.
func deleteRead(ctx context.Context, tx *Txn, keys []string) (deletedBatch, error) {
	values, err := tx.GetAll(ctx, keys...)
	done := deletedBatch{passed: len(keys)}
	for i, value := range values {
		if value == nil {
			tx.find(keys[i]).read = false
			done.unseen = append(done.unseen, keys[i])
		} else {
			done.deleted++
			_ = tx.Delete(ctx, keys[i]) // the commit fails with its error
		}
	}
	return done, err
}
