package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/turn"
)

// This file has what the Redis server needs for commands with very many keys, or large values.

const (
	// entryBytes is about the memory of an entry until its transaction ends, without key and value.
	entryBytes = 384
	// writeCopies is how often a commit holds a write: in its entry, its request and its frame.
	writeCopies = 3
	// countedKeys is the number of keys that one call counts. Each needs a request of its own.
	countedKeys = 100
)

// bulk is the part of a transaction that only the Redis server uses. Otherwise it is zero.
type bulk struct {
	meter memoryMeter // see [txnExtras.SetMeter]
	// related is nil or the function of [txnExtras.SetRelated].
	related func(key string) string
	// smallReads counts the reads of a few keys. ahead is nil until they are many.
	smallReads int
	ahead      *readAhead
	firstPages firstPages
	editable   editable
}

// dropPrefetched drops the answers that the transaction has fetched and not used.
func (b *bulk) dropPrefetched() { b.ahead, b.firstPages = nil, nil }

// memoryMeter counts the memory of a transaction.
type memoryMeter interface {
	// Add adds bytes, or subtracts them. It returns an error if there is no room.
	Add(bytes int) error
}

// SetMeter makes the transaction count the memory of its reads and writes. Because that bounds its
// memory, the transaction may exceed some limits of a request:
//
//   - Without writes, the transaction can have any number of reads.
//   - A key that it reads and then writes counts as one entry, if the values are small. The commit
//     may then compare the value in place of the version.
//
// After very many small reads it also reads ahead.
func (t txnExtras) SetMeter(m memoryMeter) { t.bulk.meter = m }

// SetRelated sets a function that returns the prefix of the keys that belong to a key, or "". A
// locked snapshot after a conflict covers that prefix, because the next attempt may read other keys
// there.
func (t txnExtras) SetRelated(prefixOf func(key string) string) { t.bulk.related = prefixOf }

// AtLockedSnapshot reports whether the attempt reads at a locked snapshot.
func (t txnExtras) AtLockedSnapshot() bool { return t.contention.atLockedSnapshot }

// ReadVersions reads keys whose versions the commit must validate, and not only their values.
func (t txnExtras) ReadVersions(ctx context.Context, keys []string) error {
	err := t.fetch(ctx, "get", keys...)
	for i := 0; err == nil && i < len(keys); i++ {
		t.find(keys[i]).needsVersion = true
	}
	return err
}

// charge counts memory that the transaction takes or gives back.
func (b *bulk) charge(bytes int) error {
	if b.meter == nil {
		return nil
	}
	return b.meter.Add(bytes)
}

// chargeWrite counts a write that is about to replace that of an entry.
func (b *bulk) chargeWrite(e *entry, w *txn.Write) error {
	bytes := writeCopies * (len(w.Value) - len(e.write.Value))
	if !e.written {
		bytes += entryBytes + writeCopies*len(e.key)
	}
	return b.charge(bytes)
}

// distinct returns each key once.
func distinct(keys []string) []string {
	keys = slices.Clone(keys)
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Prefetch reads keys that the transaction will probably need. It leaves out keys whose values do
// not fit into one answer, and stops when the transaction has read limit bytes.
func (t txnExtras) Prefetch(ctx context.Context, keys []string, limit int) error {
	var missing []string
	for i, key := range keys {
		if err := t.checkWithKey(ctx, "get", key); err != nil {
			return err
		}
		if e := t.find(key); e == nil || !e.known() {
			missing = append(slices.Grow(missing, len(keys)-i), key)
		}
	}
	if len(missing) == 0 || t.fetched >= limit {
		return nil
	}
	how := t.howToRead(ctx, "get", missing)
	for len(missing) > 0 && t.fetched < limit {
		n := min(len(missing), txn.MaxReadKeys)
		t.entries = slices.Grow(t.entries, n)
		if err := t.readChunk(ctx, "get", how, missing[:n]); err != nil && !hasKind(err, ErrTooLarge) {
			t.failed = err
			return err
		}
		missing = missing[n:]
	}
	return nil
}

// Exist reports which keys exist. It reads them while their values are small, because that takes
// one request for many keys. For the others it lets the shards count.
func (t txnExtras) Exist(ctx context.Context, keys []string) ([]bool, error) {
	if err := t.Prefetch(ctx, keys, txn.MaxReplyBytes); err != nil {
		return nil, err
	}
	found := make([]bool, len(keys))
	var unknown []string
	for i, key := range keys {
		if e := t.find(key); e != nil && (e.read || e.written) {
			_, found[i], _ = e.now()
		} else {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) == 0 {
		return found, nil
	}
	counted := map[string]bool{}
	for part := range slices.Chunk(distinct(unknown), countedKeys) {
		if err := t.countEach(ctx, part, counted); err != nil {
			t.failed = err
			return nil, err
		}
	}
	for i, key := range keys {
		found[i] = found[i] || counted[key]
	}
	return found, nil
}

// countEach records in found which keys exist. It counts the range of each single key, and the
// commit validates these ranges like those of a scan.
func (t *Txn) countEach(ctx context.Context, keys []string, found map[string]bool) error {
	cur, bytes := &cursor{c: t.c, slots: slots.OfKeys(keys), ended: true, counted: keys}, 0
	for _, key := range keys {
		bytes += entryBytes + 2*len(key)
	}
	if err := cmp.Or(t.bulk.charge(bytes), t.contention.beforeRead(ctx, &t.buffer, keys)); err != nil {
		return err
	}
	var pages []coordinator.Page
	var replies []txn.ScanReply
	var answer shown
	err := t.c.withLayout(ctx, "scan", func(l *slots.Layout) (err error) {
		if pages, err = t.countingPages(l, keys); err == nil {
			cur.layout = l
			replies, answer, err = t.c.pages(ctx, l, t.scanAhead(pages))
		}
		return err
	})
	if err != nil {
		return err
	}
	t.keepVersions(shardsOf(pages...))
	for i := range replies {
		if replies[i].More {
			return newError("scan", string(pages[i].Start), ErrInternal, errors.New("a page does not cover a single key"))
		}
		cur.shards = append(cur.shards, shardCursor{next: pages[i], ranges: []txn.Range{replies[i].Covered(&pages[i].ScanRequest)}})
	}
	if t.validates() {
		t.recordScan(cur)
	}
	switch again, err := t.consistency.admit(ctx, t, answer, nil); {
	case err != nil:
		return err
	case again:
		return t.countEach(ctx, keys, found)
	}
	for i := range replies {
		key := string(pages[i].Start)
		found[key] = found[key] || replies[i].Count > 0
	}
	return nil
}

// countingPages returns the pages that count each key.
func (t *Txn) countingPages(l *slots.Layout, keys []string) (pages []coordinator.Page, _ error) {
	for _, key := range keys {
		q := txn.ScanRequest{Start: []byte(key), End: txn.NextKey([]byte(key)), CountOnly: true, Time: t.at, TimeOfDay: t.timeOfDay}
		shards, err := l.OwnersSince(slots.OfKey(q.Start), cmp.Or(int64(t.at), math.MaxInt64))
		if err != nil {
			return nil, err
		}
		for _, g := range shards {
			pages = append(pages, coordinator.Page{Shard: g, ScanRequest: q})
		}
	}
	return pages, nil
}

// addRelated adds the prefixes that belong to the keys and scans of an attempt.
func (o *ownTurn) addRelated(b *buffer, related func(key string) string) {
	if related == nil {
		return
	}
	prefixes := map[string]bool{}
	for i := range b.entries {
		prefixes[related(b.entries[i].key)] = true
	}
	for _, cur := range b.cursors {
		prefixes[related(cur.start)] = true
	}
	delete(prefixes, "")
	for _, prefix := range slices.Sorted(maps.Keys(prefixes)) {
		o.addRange(slots.OfPrefix([]byte(prefix)), turn.Prefix([]byte(prefix)), false)
	}
}

// Stored returns a value that a View has read in the present. In any other case the value is nil.
//
// origin names the write of that value by its shard and its position in that shard's log. Unlike a
// version it comes with each read, and changes when the key moves.
func (t txnExtras) Stored(key string) (value []byte, origin [4 + 8 + 4]byte) {
	e := t.find(key)
	// The position in an answer about the past says nothing.
	if !t.readOnly || t.contention.atLockedSnapshot || t.at != 0 || e == nil || !e.found {
		return nil, origin
	}
	shard, owned := e.layout.Of([]byte(key))
	if !owned {
		return nil, origin
	}
	binary.BigEndian.PutUint32(origin[:], uint32(shard))
	binary.BigEndian.PutUint64(origin[4:], uint64(e.at.Op))
	binary.BigEndian.PutUint32(origin[12:], e.at.Index)
	return e.value, origin
}
