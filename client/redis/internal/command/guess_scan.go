package command

import (
	"iter"
	"slices"
	"strings"

	"github.com/anodekv/anode/client/internal/assume"
	"github.com/anodekv/anode/client/redis/internal/encoding"
)

// maxNameBytes bounds the names that a site keeps, together.
const maxNameBytes = 512

// atHand reports whether a read of a key will probably need no round trip.
func (g *Guesses) atHand(key string) bool { return assume.Known(g.tx, key) || g.hints.get(key) != nil }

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

// elements returns n elements of a list, from one end of their range. In a script it reads the
// first ones by their keys while they are at hand, because a scan cannot be guessed. whole means
// that the caller takes them all.
func (l list) elements(first, n int64, end side, whole bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var keys []string
		for g := l.c.guesses; g != nil && n > 0 && len(keys) < fewKeys; n-- {
			next, rest := first, first+1
			if end == back {
				next, rest = first+n-1, first
			}
			key := l.elementKey(l.at(next))
			if !g.atHand(key) {
				break
			}
			keys, first = append(keys, key), rest
		}
		l.c.guess(keys)
		values, err := l.c.tx.GetAll(l.c.ctx, keys...)
		check(err)
		for _, value := range values {
			if value != nil && !yield(value) {
				return
			}
		}
		if n <= 0 {
			return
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
