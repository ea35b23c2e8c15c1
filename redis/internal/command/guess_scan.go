package command

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/client/extra"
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
	return extra.Of(g.tx).Known(key) || g.hints.get(key) != nil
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

// byIndex yields the first of some elements of a list for a script, from one end of their range. It
// returns those that are left, or none if yield wants no more. Unlike a scan, reads of their keys
// can be guessed, and also serve the later scripts of the transaction.
func (l list) byIndex(all ranks, end side, yield func(position int64, value []byte) bool) (rest ranks) {
	c, tx := l.c, extra.Of(l.c.tx)
	positionOf := func(i int64) int64 {
		if end == back {
			return all.first + all.n - 1 - i
		}
		return all.first + i
	}
	var done int64
	for ; c.guesses != nil && done < min(all.n, maxByIndex); done++ {
		key := l.elementKey(l.at(positionOf(done)))
		if !tx.Known(key) {
			var keys []string
			for i := done; i < min(all.n, done+fewKeys); i++ {
				keys = append(keys, l.elementKey(l.at(positionOf(i))))
			}
			c.guess(keys)
			check(tx.Prefetch(c.ctx, keys, maxByIndexBytes))
			if !tx.Known(key) {
				break
			}
		}
		values, err := c.tx.GetAll(c.ctx, key)
		check(err)
		if values[0] != nil && !yield(positionOf(done), values[0]) {
			return ranks{}
		}
	}
	if end == back {
		return ranks{all.first, all.n - done}
	}
	return ranks{all.first + done, all.n - done}
}
