package command

import (
	"iter"
	"slices"
	"strings"

	"github.com/anodekv/anode/client/private"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// maxNameBytes bounds the names that a site keeps, together.
	maxNameBytes = 512
	// A command reads up to maxByIndex elements of a list by their keys, until its transaction has
	// read maxByIndexBytes.
	maxByIndex      = 2 * fewKeys
	maxByIndexBytes = 1 << 20
)

// atHand reports whether a read of a key will probably need no round trip.
func (g *Guesses) atHand(key string) bool {
	return private.Txn(g.tx).Known(key) || g.hints.get(key) != nil
}

// allByName is [collection.all] for a small collection in a script. A scan cannot be guessed, so it
// first tries the names that this site has last found. If as many of them exist as the root counts,
// there are no others.
func (o *collection) allByName() []element {
	g := o.c.guesses
	at := g.site(true, true)
	if names := at.names.Load(); names != nil && int64(len(*names)) == o.Count &&
		!slices.ContainsFunc(*names, func(name string) bool { return !g.atHand(o.prefix + encoding.AtName(name)) }) {
		elements := make([]element, 0, o.Count)
		for i, value := range o.values(*names...) {
			if value != nil {
				elements = append(elements, o.element((*names)[i], value))
			}
		}
		if int64(len(elements)) == o.Count {
			return elements
		}
	}
	elements := o.between(encoding.ByName, after(encoding.ByName), o.Count)
	names, size := make([]string, len(elements)), 0
	for i, e := range elements {
		names[i], size = strings.Clone(e.name), size+len(e.name)
	}
	if size <= maxNameBytes {
		at.names.Store(&names)
	}
	return elements
}

// elements returns n elements of a list, from one end of their range. whole means that the caller
// takes them all.
func (l list) elements(first, n int64, end side, whole bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if l.c.guesses != nil && (!whole || n <= maxByIndex) {
			done, more := l.byIndex(first, n, end, yield)
			if n -= done; !more || n <= 0 {
				return
			}
			if end == front {
				first += done
			}
		}
		var limit int64
		if whole {
			limit = n
		}
		for _, value := range l.scan(l.at(first), l.at(first+n), end == back, limit) {
			if !yield(value) {
				return
			}
		}
	}
}

// byIndex yields the first of [list.elements] for a script, and returns their number. Unlike a
// scan, reads of their keys can be guessed, and also serve the later scripts of the transaction.
func (l list) byIndex(first, n int64, end side, yield func([]byte) bool) (done int64, more bool) {
	c := l.c
	keyOf := func(i int64) string {
		if end == back {
			i = n - 1 - i
		}
		return l.elementKey(l.at(first + i))
	}
	for ; done < min(n, maxByIndex); done++ {
		key := keyOf(done)
		if !private.Txn(c.tx).Known(key) {
			var keys []string
			for i := done; i < min(n, done+fewKeys); i++ {
				keys = append(keys, keyOf(i))
			}
			c.guess(keys)
			if check(private.Txn(c.tx).Prefetch(c.ctx, keys, maxByIndexBytes)); !private.Txn(c.tx).Known(key) {
				break
			}
		}
		values, err := c.tx.GetAll(c.ctx, key)
		if check(err); values[0] != nil && !yield(values[0]) {
			return done, false
		}
	}
	return done, true
}
