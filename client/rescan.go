package client

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/anodekv/anode/txn"
)

// Repeated scans. The shards know nothing of the deletes of a transaction. So one that empties a
// queue would fetch all earlier keys again for each next one. Once a scan has passed many of them,
// the transaction keeps what its scans pass, and asks the shards only for the gaps. The commit
// validates each kept range for the scan that has fetched it.

const (
	// keepAfter is how many keys that its transaction has deleted one scan must pass for that.
	keepAfter = 64
	// maxKeptBytes and maxKeptRanges bound a [keptScans]. What does not fit is fetched again.
	maxKeptBytes  = 16 << 20
	maxKeptRanges = 4096
	// keptPairBytes is about the memory of a pair, without its key and value.
	keptPairBytes = 160
)

// keptScans has what the scans of a transaction have passed.
type keptScans struct {
	// passed are the ranges whose stored pairs it has, except for those that the transaction has
	// written.
	passed keyRanges
	// allowed are the whole ranges of those scans. The user may be denied any other.
	allowed keyRanges
	keys    sortedKeys
	pairs   map[string]*txn.Pair
	bytes   int
}

// rescans has what scans with values and without them have kept.
type rescans struct{ values, keysOnly keptScans }

// of returns what serves a scan. It is nil if r is.
func (r *rescans) of(opts *ScanOptions) *keptScans {
	switch {
	case r == nil:
		return nil
	case opts.KeysOnly:
		return &r.keysOnly
	}
	return &r.values
}

func keptBytes(p *txn.Pair) int { return keptPairBytes + 2*len(p.Key) + len(p.Value) }

// keep adds a copy of a pair, and reports whether there is room for it.
func (k *keptScans) keep(b *bulk, key string, p *txn.Pair) bool {
	if k.pairs[key] != nil {
		return true
	}
	if n := keptBytes(p); k.bytes+n > maxKeptBytes || b.charge(n) != nil {
		return false
	}
	if k.pairs == nil {
		k.pairs = map[string]*txn.Pair{}
	}
	own := *p
	own.Key, own.Value = bytes.Clone(p.Key), bytes.Clone(p.Value)
	k.pairs[key], k.bytes = &own, k.bytes+keptBytes(p)
	k.keys.add(key)
	return true
}

func (k *keptScans) forget(b *bulk, key string) {
	if p := k.pairs[key]; p != nil {
		k.bytes -= keptBytes(p)
		_ = b.charge(-keptBytes(p)) // to give memory back cannot fail
		delete(k.pairs, key)
		k.keys.remove(key)
	}
}

// serves reports whether it has a part of a range.
func (k *keptScans) serves(r keyRange) bool {
	if k == nil || r.start >= r.end {
		return false
	}
	allowed, inside := k.allowed.first(r, false)
	part, kept := k.passed.first(r, false)
	return inside && allowed == r && (kept || part != r)
}

// rescan is [Txn.scan] for a range that k serves.
func (t *Txn) rescan(ctx context.Context, opts ScanOptions, k *keptScans, rest keyRange, yield func(Pair, error) bool) error {
	for rest.start < rest.end {
		r, kept := k.passed.first(rest, opts.Reverse)
		if more, err := t.walkPart(ctx, &opts, r, &scanPart{kept: k, local: kept}, yield); !more {
			return err
		}
		rest = rest.after(r, opts.Reverse)
	}
	return nil
}

// walkPart yields the pairs in one part of the range of a scan, and takes them off its limit. It
// reports whether the scan goes on.
func (t *Txn) walkPart(ctx context.Context, opts *ScanOptions, r keyRange, part *scanPart, yield func(Pair, error) bool) (more bool, err error) {
	if part.cursor, err = t.c.newCursor(opts.within(r), t.readTime); err != nil {
		t.failed = err
		return false, err
	}
	n, err := t.walk(ctx, opts, part, yield)
	if opts.Limit > 0 {
		opts.Limit -= n
	}
	return err == nil && part.ended, err
}

// within returns the options for a part of their range.
func (o *ScanOptions) within(r keyRange) *ScanOptions {
	part := *o
	part.Start, part.End = r.start, r.end
	if r.end == noEnd {
		part.End = ""
	}
	return &part
}

// scanPart is what one cursor does for a scan.
type scanPart struct {
	*cursor
	kept    *keptScans // nil if the pairs are not kept
	local   bool       // kept has the whole range, so the cursor asks no shard
	deleted int        // the stored keys that it has passed and the transaction has deleted
}

// nextStored returns the next pair of the shards, or nil at the end.
func (p *scanPart) nextStored(ctx context.Context) (*txn.Pair, error) {
	if !p.local {
		return p.peek(ctx)
	}
	key, _ := p.kept.keys.next(p.cursor)
	return p.kept.pairs[key], nil
}

// passStored notes a stored pair. e is the entry of its key, or nil.
func (t *Txn) passStored(p *scanPart, key string, stored *txn.Pair, e *entry) {
	written := e != nil && e.written
	if written && e.write.Delete {
		if p.deleted++; p.deleted == keepAfter && t.rescans == nil {
			t.rescans = new(rescans)
		}
	}
	switch {
	case p.kept == nil:
	case written:
		p.kept.forget(&t.bulk, key)
	case !p.local && !p.kept.keep(&t.bulk, key, stored):
		p.kept = nil
	}
}

// keepRange records how far the cursor has come.
func (p *scanPart) keepRange() {
	if p.kept == nil || p.local {
		return
	}
	p.kept.allowed.add(rangeOf(p.cursor))
	p.kept.passed.add(p.passedRange())
}

// passedRange returns the part of its range that a cursor has passed.
func (c *cursor) passedRange() keyRange {
	if c.ended {
		return rangeOf(c)
	}
	return rangeOf(c).through(c.last, c.reverse)
}

// noEnd is above all keys and bounds.
var noEnd = strings.Repeat("\xff", txn.MaxBoundBytes+1)

// keyRange is the keys from start on and below end.
type keyRange struct{ start, end string }

func rangeOf(cur *cursor) keyRange {
	if cur.end == "" {
		return keyRange{cur.start, noEnd}
	}
	return keyRange{cur.start, cur.end}
}

// through returns the part of the range that a scan has passed when it has returned a key.
func (r keyRange) through(key string, reverse bool) keyRange {
	if reverse {
		return keyRange{key, r.end}
	}
	return keyRange{r.start, key + "\x00"}
}

// after returns what a scan of the range has left after its first part.
func (r keyRange) after(part keyRange, reverse bool) keyRange {
	if reverse {
		return keyRange{r.start, part.start}
	}
	return keyRange{part.end, r.end}
}

// keyRanges are ranges in ascending order, with gaps between them.
type keyRanges []keyRange

// add adds a range, unless that makes too many.
func (s *keyRanges) add(r keyRange) {
	i := sort.Search(len(*s), func(i int) bool { return (*s)[i].end >= r.start })
	j := sort.Search(len(*s), func(j int) bool { return (*s)[j].start > r.end })
	switch {
	case r.start >= r.end, i == j && len(*s) == maxKeptRanges:
		return
	case i < j:
		r = keyRange{min(r.start, (*s)[i].start), max(r.end, (*s)[j-1].end)}
	}
	*s = slices.Replace(*s, i, j, r)
}

// first returns the longest beginning of a range, or its end, that is all inside s or all outside.
func (s keyRanges) first(r keyRange, reverse bool) (_ keyRange, inside bool) {
	if reverse {
		switch i := sort.Search(len(s), func(i int) bool { return s[i].start >= r.end }) - 1; {
		case i < 0:
			return r, false
		case s[i].end >= r.end:
			return keyRange{max(r.start, s[i].start), r.end}, true
		default:
			return keyRange{max(r.start, s[i].end), r.end}, false
		}
	}
	switch i := sort.Search(len(s), func(i int) bool { return s[i].end > r.start }); {
	case i == len(s):
		return r, false
	case s[i].start <= r.start:
		return keyRange{r.start, min(r.end, s[i].end)}, true
	default:
		return keyRange{r.start, min(r.end, s[i].start)}, false
	}
}
