package command

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// smallCollection is the number of elements that one round trip reads cheaply. Up to this size,
// HSCAN and its like return everything at once, as Redis does, and random choices are uniform.
const smallCollection = 128

// element is a field of a hash, or a member of a set or sorted set.
type element struct {
	name  string
	value []byte  // in a hash
	score float64 // in a sorted set; members of sets have 1
	stub  bool    // name is only a stub, see [collection.whole]
}

func (e *element) atScore() string { return encoding.AtScore(e.score, e.name) }

func (o *collection) element(name string, value []byte) element {
	if o.Type == encoding.SortedSet {
		return element{name: name, score: encoding.DecodeScore(value)}
	}
	return element{name: name, value: value, score: 1}
}

func namesOf(elements []element) []string {
	names := make([]string, len(elements))
	for i := range elements {
		names[i] = elements[i].name
	}
	return names
}

// values returns the stored values of fields or members, and nil for those that do not exist.
func (o *collection) values(names ...string) [][]byte {
	if !o.stored {
		return make([][]byte, len(names))
	}
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = o.elementKey(o.atName(name))
	}
	values := o.getAll(keys)
	for i, value := range values {
		if o.hides(keys[i][len(o.prefix):], value) {
			values[i] = nil
		}
	}
	return values
}

// find returns those of some elements that exist.
func (o *collection) find(names ...string) map[string]element {
	found := make(map[string]element)
	for i, value := range o.values(names...) {
		if value != nil {
			found[names[i]] = o.element(names[i], value)
		}
	}
	return found
}

// insert adds an element that does not exist.
func (o *collection) insert(e element) {
	e.name = o.storeName(e.name)
	if o.Type == encoding.SortedSet {
		e.value = sortedSet{o}.insertScore(e)
	}
	o.put(encoding.AtName(e.name), e.value)
	o.Count++
}

// remove deletes an element that exists.
func (o *collection) remove(e element) {
	if !e.stub {
		e.name, e.stub = o.Abridge(e.name)
	}
	if e.stub {
		o.delete(encoding.AtWhole(e.name))
	}
	if o.Type == encoding.SortedSet {
		sortedSet{o}.removeScore(e)
	}
	o.delete(encoding.AtName(e.name))
	o.Count--
}

// removeAll deletes elements that exist, and saves the collection.
func (o *collection) removeAll(elements []element) {
	if int64(len(elements)) == o.Count && o.Count > smallCollection {
		o.c.delete(o.key)
		return
	}
	for _, e := range elements {
		o.remove(e)
	}
	o.save()
}

// storeAll replaces the value of a key by some elements, and replies with their number.
func (c *call) storeAll(key string, t encoding.Type, elements []element) {
	o := c.replace(key, t)
	for _, e := range elements {
		o.insert(e)
	}
	o.save()
	c.w.Int(o.Count)
}

// removeNamed is HDEL, SREM and ZREM.
func removeNamed(c *call, t encoding.Type) {
	o := c.open(c.key(1), t)
	found := o.find(c.every(2, 1)...)
	for _, e := range found {
		o.remove(e)
	}
	o.save()
	c.w.Int(int64(len(found)))
}

// between returns up to limit elements in the order of their hashes. A limit of 0 is none.
func (o *collection) between(start, end string, limit int64) (elements []element) {
	for suffix, value := range o.visible(start, end, false, limit) {
		o.c.load(len(o.prefix) + len(suffix) + len(value))
		e := o.element(encoding.ParseName(suffix), value)
		e.stub = o.Stubs && o.IsStub(e.name)
		elements = append(elements, e)
	}
	return elements
}

// all returns all elements, in any order.
func (o *collection) all() []element { return o.whole(o.allStored()) }

// allStored is [collection.all] with stubs.
func (o *collection) allStored() []element {
	if o.Index.Hides { // only a scan by score can jump over hidden members
		return sortedSet{o}.storedWithin(allScores, false, 0, -1)
	}
	if o.c.guesses != nil && o.stored && !o.Stubs && o.Count <= fewKeys {
		return o.allByName()
	}
	return o.between(encoding.ByName, after(encoding.ByName), o.Count)
}

// sorted sorts elements by score and name. Sets of integers are sorted by value, as in Redis.
func sorted(t encoding.Type, elements []element) []element {
	number := func(e element) (int64, bool) { return ParseInt([]byte(e.name)) }
	numeric := t == encoding.Set && !slices.ContainsFunc(elements, func(e element) bool {
		_, ok := number(e)
		return !ok
	})
	slices.SortFunc(elements, func(a, b element) int {
		switch {
		case numeric:
			x, _ := number(a)
			y, _ := number(b)
			return cmp.Compare(x, y)
		case t == encoding.SortedSet && a.score != b.score:
			return cmp.Compare(a.score, b.score)
		}
		return strings.Compare(a.name, b.name)
	})
	return elements
}

// sample returns n different random elements, or all. It chooses them from the elements that follow
// a random hash. These are enough to even out the gaps between hashes. It reads them only up to
// the last one that it takes.
func (o *collection) sample(n int64) []element {
	switch {
	case n == 0:
		return nil
	case n >= o.Count:
		return sorted(o.Type, o.whole(enough(o.allStored(), o.Count)))
	}
	size := min(max(4*n, smallCollection), o.Count)
	o.c.foresee(size, 0)
	chosen := rand.Perm(int(size))[:n]
	needed := int64(slices.Max(chosen)) + 1
	var pool []element
	if size == o.Count {
		pool = o.allStored()
	} else {
		start := encoding.AtHash(rand.Uint32())
		pool = o.between(start, after(encoding.ByName), needed)
		if missing := needed - int64(len(pool)); missing > 0 {
			pool = append(pool, o.between(encoding.ByName, start, missing)...)
		}
	}
	pool = enough(pool, needed)
	elements := make([]element, n)
	for i, at := range chosen {
		elements[i] = pool[at]
	}
	return o.whole(elements)
}

// enough returns elements, of which the root has promised n or more.
func enough(elements []element, n int64) []element {
	if int64(len(elements)) < n {
		fail(errDamaged)
	}
	return elements
}

// draw returns n random elements, which may repeat.
func (o *collection) draw(n int64) (drawn []element) {
	if o.Count <= 0 {
		return nil
	}
	o.c.foresee(n, 0)
	pool, used := o.sample(n), int64(0)
	o.c.foresee(n, meanBytes(pool))
	rand.Shuffle(len(pool), func(i, j int) { pool[i], pool[j] = pool[j], pool[i] })
	for range n {
		i := rand.Int64N(o.Count)
		if i >= used { // one that was not drawn yet
			i = used
			used++
		}
		o.c.load(len(pool[i].name) + len(pool[i].value))
		drawn = append(drawn, pool[i])
	}
	return drawn
}

func meanBytes(elements []element) (sum int) {
	for _, e := range elements {
		sum += len(e.name) + len(e.value)
	}
	return sum / max(1, len(elements))
}

// randomElements is HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
func randomElements(c *call, t encoding.Type) {
	if len(c.args) == 2 {
		c.replyFirst(c.openFor(t, false).sample(1))
		return
	}
	option := "withvalues"
	switch t {
	case encoding.Set:
		c.atMost(3)
	case encoding.SortedSet:
		option = "withscores"
	}
	n := c.negatable(2)
	c.atMost(4)
	withValues := c.option(3, option)
	if withValues && max(n, -n) > math.MaxInt64/2 {
		fail("ERR value is out of range")
	}
	if o := c.openFor(t, withValues); n < 0 {
		c.replyElements(t, o.draw(-n), withValues)
	} else {
		c.replyElements(t, o.sample(n), withValues)
	}
}

// openFor opens the command's collection. Unless values is set, its scans leave out the values of
// fields.
func (c *call) openFor(t encoding.Type, values bool) *collection {
	o := c.open(c.key(1), t)
	o.namesOnly = t == encoding.Hash && !values
	return o
}

// replyFirst replies with the name of the first element, or with null.
func (c *call) replyFirst(elements []element) {
	if len(elements) == 0 {
		c.w.Null()
	} else {
		c.w.BulkString(elements[0].name)
	}
}

// replyElements replies with an array of names, or of names and their values or scores.
func (c *call) replyElements(t encoding.Type, elements []element, withValues bool) {
	if withValues {
		c.replyPairs(t, elements, c.w.RESP3)
	} else {
		c.w.Strings(namesOf(elements))
	}
}

// replyPairs replies with names and their values or scores. With nested, each pair is an array.
func (c *call) replyPairs(t encoding.Type, elements []element, nested bool) {
	if nested {
		c.w.Array(len(elements))
	} else {
		c.w.Array(2 * len(elements))
	}
	for _, e := range elements {
		if nested {
			c.w.Array(2)
		}
		c.w.BulkString(e.name)
		if t == encoding.SortedSet {
			c.w.Double(e.score)
		} else {
			c.w.Bulk(e.value)
		}
	}
}

// page returns about n elements from a hash on, and the hash of the next page, or 0 at the end.
// Elements with the same hash are on the same page.
func (o *collection) page(from uint32, n int64) (elements []element, next uint32) {
	for ; ; n *= 2 {
		elements = o.between(encoding.AtHash(from), after(encoding.ByName), n+1)
		if int64(len(elements)) <= n {
			return elements, 0
		}
		next = encoding.NameHash(elements[n].name)
		elements = slices.DeleteFunc(elements, func(e element) bool { return encoding.NameHash(e.name) == next })
		if len(elements) > 0 {
			return elements, next
		}
	}
}

// scanElements is HSCAN, SSCAN and ZSCAN. The cursor is a hash, so every server understands it.
func scanElements(c *call, t encoding.Type) {
	cursor, o := c.cursor(2, 32), c.open(c.key(1), t)
	var elements []element
	var next uint32
	if o.stored {
		opts := c.scanOptions(3)
		if o.Count <= smallCollection && !o.Stubs {
			opts.count = smallCollection
		}
		elements, next = o.page(uint32(cursor), opts.count)
		elements = slices.DeleteFunc(o.whole(elements), func(e element) bool { return !c.matches(opts.pattern, e.name) })
	}
	c.w.Array(2)
	c.w.BulkString(strconv.FormatUint(uint64(next), 10))
	resp3 := c.w.RESP3
	c.w.RESP3 = false // this reply is the same in both versions
	c.replyElements(t, sorted(t, elements), t != encoding.Set)
	c.w.RESP3 = resp3
}
