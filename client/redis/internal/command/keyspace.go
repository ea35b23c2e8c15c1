package command

import (
	"context"
	"iter"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/encoding"
)

const (
	// maxScanCount bounds the keys or elements that one SCAN looks at, whatever COUNT says.
	maxScanCount = 10_000
	// deleteKeys and deleteKeyBytes bound a transaction of FLUSHALL or of the clean-up. Shards
	// accept deletes of this size even when their memory is full.
	deleteKeys     = 64
	deleteKeyBytes = 2 * encoding.MaxKeyBytes
	// pageKeys is how many keys FLUSHALL and the clean-up read at a time.
	pageKeys = 512
)

// pairs returns the Redis keys of a range that the user may read, with their stored values. It does
// not look at other keys, so no limit or conflict tells of them. Outside a transaction it uses a
// snapshot read, which never conflicts.
func (c *call) pairs(opts client.ScanOptions) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		opts.Start = max(opts.Start, encoding.Escaped)
		scan := c.tx.Scan
		if c.tx == nil {
			snapshot, err := c.store.db.Snapshot(c.ctx)
			check(err)
			scan = snapshot.Scan
		}
		left := opts.Limit
		for _, opts.Prefix = range c.user.Readable(opts.Prefix) {
			for pair, err := range scan(c.ctx, opts) {
				check(err)
				if left--; !yield(pair.Key, pair.Value) || left == 0 {
					return
				}
			}
		}
	}
}

// literalPrefix returns a prefix of the stored form of all keys that match a pattern.
func literalPrefix(pattern string) string {
	if pattern = Literal(pattern); strings.HasPrefix(pattern, "\x00") {
		return encoding.Escaped
	}
	return pattern[:min(len(pattern), encoding.MaxKeyBytes)]
}

func listKeys(c *call) {
	var names []string
	pattern := string(c.args[1])
	for key := range c.pairs(client.ScanOptions{Prefix: literalPrefix(pattern)}) {
		if name := nameOf(key); c.matches(pattern, name) {
			c.load(len(name))
			names = append(names, name)
		}
	}
	c.w.Strings(names)
}

// matches is [Match], and ends the command with its context. A long pattern can take long.
func (c *call) matches(pattern, name string) bool {
	check(c.ctx.Err())
	return Match(pattern, name)
}

type scanOptions struct {
	pattern, typeName string
	count             int64
}

func (c *call) scanOptions(i int) scanOptions {
	o := scanOptions{pattern: "*", count: 10}
	for ; i < len(c.args); i += 2 {
		switch word := c.word(i); {
		case word == "match":
			o.pattern = string(c.arg(i + 1))
		case word == "count" && c.int(i+1) > 0:
			o.count = min(c.int(i+1), maxScanCount)
		case word == "type" && c.name == "scan":
			o.typeName = c.word(i + 1)
		default:
			fail(errSyntax)
		}
	}
	return o
}

// cursor returns an argument that is a cursor of some bits.
func (c *call) cursor(i, bits int) uint64 {
	cursor, err := strconv.ParseUint(string(c.args[i]), 10, bits)
	if err != nil {
		fail("ERR invalid cursor")
	}
	return cursor
}

func scan(c *call) {
	cursor, o := c.cursor(1, 64), c.scanOptions(2)
	opts := client.ScanOptions{Prefix: literalPrefix(o.pattern), Start: c.store.cursors.key(cursor), Limit: int(o.count) + 1}
	var names []string
	var next uint64
	for key, value := range c.pairs(opts) {
		if o.count--; o.count < 0 {
			next = c.store.cursors.add(key)
		} else if name := nameOf(key); c.matches(o.pattern, name) && (o.typeName == "" || o.typeName == encoding.TypeOf(value).String()) {
			names = append(names, name)
		}
	}
	c.w.Array(2)
	c.w.BulkString(strconv.FormatUint(next, 10))
	c.w.Strings(names)
}

// randomkey chooses from a page of keys. Shards cannot find the n-th key, so each call takes the
// page after that of the last one.
func randomkey(c *call) {
	start, _ := c.store.nextRandom.Load().(string)
	var keys []string
	for key := range c.pairs(client.ScanOptions{Start: start, Limit: smallCollection + 1}) {
		keys = append(keys, key)
	}
	if missing := smallCollection + 1 - len(keys); missing > 0 && start != "" {
		for key := range c.pairs(client.ScanOptions{End: start, Limit: missing}) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		c.w.Null()
		return
	}
	if len(keys) > smallCollection {
		c.store.nextRandom.Store(keys[smallCollection])
	}
	c.w.BulkString(nameOf(keys[rand.IntN(min(len(keys), smallCollection))]))
}

func dbsize(c *call) {
	c.requireAll()
	var total int64
	if c.tx != nil {
		for range c.pairs(client.ScanOptions{}) {
			total++
		}
	} else {
		for _, prefix := range []string{encoding.Escaped, ""} {
			n, err := c.store.db.Count(c.ctx, prefix)
			check(err)
			total += n
		}
	}
	c.w.Int(total)
}

// flush deletes strings and roots. It leaves elements to the clean-up, so it never tears a
// collection that another client creates meanwhile.
func flush(c *call) {
	c.requireAll()
	if c.atMost(2); len(c.args) == 2 {
		c.either(1, "sync", "async")
	}
	if c.tx == nil {
		check(c.store.eachPage(c.ctx, client.ScanOptions{Start: encoding.Escaped},
			func(keys []string) error { return c.store.deleteAll(c.ctx, keys) }))
	} else {
		for key := range c.pairs(client.ScanOptions{}) {
			c.delete(key)
		}
	}
	c.w.OK()
}

func keysOf(pairs iter.Seq2[client.Pair, error]) (keys []string, err error) {
	for pair, err := range pairs {
		if err != nil {
			return nil, err
		}
		keys = append(keys, pair.Key)
	}
	return keys, nil
}

// eachPage calls fn with the keys of a range, a page at a time. It sees each key that exists for
// the whole time.
func (s *Store) eachPage(ctx context.Context, opts client.ScanOptions, fn func(keys []string) error) error {
	for opts.Limit = pageKeys + 1; ; {
		snapshot, err := s.db.Snapshot(ctx)
		if err != nil {
			return err
		}
		keys, err := keysOf(snapshot.Scan(ctx, opts))
		if err != nil {
			return err
		}
		if err := fn(keys[:min(len(keys), pageKeys)]); err != nil || len(keys) <= pageKeys {
			return err
		}
		opts.Start = keys[pageKeys]
	}
}

// deleteAll deletes keys in small transactions, in order.
func (s *Store) deleteAll(ctx context.Context, keys []string) error {
	for len(keys) > 0 {
		n, size := 0, 0
		for n < min(len(keys), deleteKeys) && size+len(keys[n]) <= deleteKeyBytes {
			n, size = n+1, size+len(keys[n])
		}
		err := s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for _, key := range keys[:n] {
				if err := tx.Delete(ctx, key); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		keys = keys[n:]
	}
	return nil
}
