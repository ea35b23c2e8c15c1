package occ

import (
	"bytes"
	"hash/maphash"
	"iter"
)

const (
	// minBuckets is the size of a new table. An empty table with more than keptBuckets shrinks.
	minBuckets, keptBuckets = 64, 1 << 14
	// keptLocks bounds the unused locks of a table, and keptKeyBytes the key of each.
	keptLocks, keptKeyBytes = 1 << 12, 128
)

// table finds locks by their keys. It reuses them, so a steady load allocates nothing. The seed is
// random, so clients cannot choose keys that collide. No result may depend on it.
type table struct {
	buckets []*lock // lists; their number is a power of two, and at least len
	len     int
	free    []*lock
	seed    maphash.Seed
}

func newTable() table { return table{buckets: make([]*lock, minBuckets), seed: maphash.MakeSeed()} }

func (t *table) bucket(hash uint64) **lock { return &t.buckets[hash&uint64(len(t.buckets)-1)] }

// get returns the lock of a key, or nil.
func (t *table) get(key []byte) *lock {
	if t.len == 0 {
		return nil
	}
	return t.find(key, maphash.Bytes(t.seed, key))
}

func (t *table) find(key []byte, hash uint64) *lock {
	l := *t.bucket(hash)
	for l != nil && (l.hash != hash || !bytes.Equal(l.key, key)) {
		l = l.next
	}
	return l
}

// getOrAdd returns the lock of a key. If there is none, it adds one with a copy of the key.
func (t *table) getOrAdd(key []byte) *lock {
	hash := maphash.Bytes(t.seed, key)
	l := t.find(key, hash)
	if l != nil {
		return l
	}
	if t.len++; t.len > len(t.buckets) {
		t.grow()
	}
	if n := len(t.free); n > 0 {
		l, t.free = t.free[n-1], t.free[:n-1]
	} else {
		l = new(lock)
	}
	*l = lock{key: append(l.key[:0], key...), hash: hash}
	t.link(l)
	return l
}

func (t *table) link(l *lock) {
	first := t.bucket(l.hash)
	l.next, *first = *first, l
}

func (t *table) grow() {
	old := *t
	t.buckets = make([]*lock, 4*len(old.buckets))
	for l := range old.all() {
		t.link(l)
	}
}

// remove removes a lock, which must not be used any more.
func (t *table) remove(l *lock) {
	at := t.bucket(l.hash)
	for *at != l {
		at = &(*at).next
	}
	*at, l.next = l.next, nil
	if len(t.free) < keptLocks && cap(l.key) <= keptKeyBytes {
		t.free = append(t.free, l)
	}
	if t.len--; t.len == 0 && len(t.buckets) > keptBuckets {
		t.buckets = make([]*lock, minBuckets)
	}
}

// all iterates over the locks, in no fixed order. The caller may move each to another table.
func (t *table) all() iter.Seq[*lock] {
	return func(yield func(*lock) bool) {
		for _, l := range t.buckets {
			for l != nil {
				next := l.next
				if !yield(l) {
					return
				}
				l = next
			}
		}
	}
}
