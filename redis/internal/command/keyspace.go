package command

import (
	"context"
	"iter"
	"math/rand/v2"
	"strconv"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/encoding"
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

// listed is a key that a scan has come across.
type listed struct {
	key, name string
	value     []byte
}

type scanFunc func(context.Context, client.ScanOptions) iter.Seq2[client.Pair, error]

// scanner returns the function with which the command scans its ranges, and one to call after the
// last. Outside a transaction that is a snapshot read, which never conflicts.
func (c *call) scanner() (scan scanFunc, done func()) {
	if c.tx != nil {
		return c.tx.Scan, func() {}
	}
	snapshot, err := extra.Of(c.store.db).BriefSnapshot(c.ctx)
	check(err)
	return snapshot.Scan, extra.Of(c.store.db).KeepVersions(snapshot)
}

// keyspace returns the keys in a range of the database that the user may read. Only these count
// towards the limit, so no reply tells of others. It may leave out the names that do not begin with
// start. Databases other than 0 are not ordered by name, so there it has to read past foreign keys.
func (c *call) keyspace(start string, opts client.ScanOptions) iter.Seq[listed] {
	return func(yield func(listed) bool) {
		prefixes, left := []string{encoding.PrefixFor(c.db, start)}, opts.Limit
		switch {
		case c.db == 0:
			opts.Start, prefixes = max(opts.Start, encoding.Escaped), c.user.Readable(prefixes[0])
		case c.user.Readable(start) == nil:
			return
		case !c.user.May(acl.Read, ""):
			opts.Limit = 0
		}
		scan, done := c.scanner()
		defer done()
		for _, opts.Prefix = range prefixes {
			for pair, err := range scan(c.ctx, opts) {
				check(err)
				name := nameOf(pair.Key)
				if c.db != 0 && !c.user.May(acl.Read, name) {
					continue
				}
				if left--; !yield(listed{pair.Key, name, pair.Value}) || left == 0 {
					return
				}
			}
		}
	}
}

func listKeys(c *call) {
	var names []string
	pattern := string(c.args[1])
	for k := range c.keyspace(Literal(pattern), client.ScanOptions{KeysOnly: true}) {
		if c.matches(pattern, k.name) {
			c.load(len(k.name))
			names = append(names, k.name)
		}
	}
	c.readListed(names)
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
	var names []string
	var next uint64
	opts := client.ScanOptions{Start: c.position(cursor), Limit: int(o.count) + 1, KeysOnly: o.typeName == ""}
	for k := range c.keyspace(Literal(o.pattern), opts) {
		if o.count--; o.count < 0 {
			next = c.newCursor(k.key)
		} else if c.matches(o.pattern, k.name) && (o.typeName == "" || o.typeName == encoding.TypeOf(k.value).String()) {
			names = append(names, k.name)
		}
	}
	c.readListed(names)
	c.w.Array(2)
	c.w.BulkString(strconv.FormatUint(next, 10))
	c.w.Strings(names)
}

// randomkey chooses from a page of keys. Shards cannot find the n-th key, so each call takes the
// page after that of the last one.
func randomkey(c *call) {
	position := &c.store.nextRandom[c.db]
	start, _ := position.Load().(string)
	keys := c.firstKeys(client.ScanOptions{Start: start}, smallCollection+1)
	if missing := smallCollection + 1 - len(keys); missing > 0 && start != "" {
		keys = append(keys, c.firstKeys(client.ScanOptions{End: start}, missing)...)
	}
	if len(keys) == 0 {
		c.w.Null()
		return
	}
	if len(keys) > smallCollection {
		position.Store(keys[smallCollection])
	}
	c.w.BulkString(nameOf(keys[rand.IntN(min(len(keys), smallCollection))]))
}

// firstKeys returns up to n keys of a range that the user may read.
func (c *call) firstKeys(opts client.ScanOptions, n int) (keys []string) {
	opts.Limit, opts.KeysOnly = n, true
	for k := range c.keyspace("", opts) {
		keys = append(keys, k.key)
	}
	return keys
}

func dbsize(c *call) {
	c.requireAll()
	if c.tx == nil {
		total, err := c.store.countDatabase(c.ctx, c.db)
		check(err)
		c.w.Int(total)
		return
	}
	total, counted, err := extra.Of(c.tx).CountUntouched(c.ctx, wholeDatabase(c.db))
	check(err)
	if !counted {
		for range c.keyspace("", client.ScanOptions{KeysOnly: true}) {
			total++
		}
	}
	c.w.Int(total)
}

// wholeDatabase returns the scan of the keys of a database.
func wholeDatabase(db encoding.DB) client.ScanOptions {
	if db == 0 {
		return client.ScanOptions{Start: encoding.Escaped, KeysOnly: true}
	}
	return client.ScanOptions{Prefix: encoding.Prefix(db), KeysOnly: true}
}

// flush deletes strings and roots. It leaves elements to the clean-up, so it never tears a
// collection that another client creates meanwhile.
func flush(c *call) {
	c.requireAll()
	if c.atMost(2); len(c.args) == 2 {
		c.either(1, "sync", "async")
	}
	opts := wholeDatabase(c.db)
	if c.name == "flushall" {
		opts = client.ScanOptions{Start: encoding.Keys, KeysOnly: true}
	}
	if c.tx == nil {
		check(c.store.eachPage(c.ctx, opts, func(keys []string) error { return c.store.deleteAll(c.ctx, keys) }))
	} else {
		for pair, err := range c.tx.Scan(c.ctx, opts) {
			check(err)
			c.delete(pair.Key)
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
	for opts.Limit, opts.KeysOnly = pageKeys+1, true; ; {
		snapshot, err := extra.Of(s.db).BriefSnapshot(ctx)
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

// deletable returns how many keys fit into one transaction. That is at least one.
func deletable(keys []string, limit, bytes int) int {
	n, size := 1, len(keys[0])
	for n < min(len(keys), limit) && size+len(keys[n]) <= bytes {
		n, size = n+1, size+len(keys[n])
	}
	return n
}

// deleteAll deletes keys in small transactions, in order.
func (s *Store) deleteAll(ctx context.Context, keys []string) error {
	notes := 0
	e := effectsOf(ctx)
	if e != nil {
		notes = 1
	}
	for len(keys) > 0 {
		n := deletable(keys, deleteKeys-notes, deleteKeyBytes-notes*emptyNoteBytes)
		err := s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			for _, key := range keys[:n] {
				if err := tx.Delete(ctx, key); err != nil {
					return err
				}
			}
			if e != nil {
				return s.noteNear(ctx, tx, e, keys[0])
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
