package command

import (
	"time"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// errDamaged means that a root counts elements that are not there. Usually another transaction has
// changed the collection between two reads. Then the commit fails, and nobody sees this error.
const errDamaged = "ERR elements of the key are missing, perhaps after a loss of data: delete the key"

// collection is a hash, set, list or sorted set during one command. One that does not exist has no
// elements. Elements are named by suffixes, the parts of their keys after the prefix.
type collection struct {
	encoding.Root
	c      *call
	key    string
	prefix string
	expiry expiry
	// stored means that the collection existed before the command.
	stored  bool
	changed bool
	// namesOnly means that scans leave out the values.
	namesOnly bool
	edits     sortedEdits
}

// open returns the collection at a key.
func (c *call) open(key string, t encoding.Type) *collection {
	value := c.get(key)
	if value == nil {
		return c.create(key, t)
	}
	root, _ := encoding.DecodeRoot(value)
	if root.Type != t {
		fail(WrongType)
	}
	c.rehearseOpen(key, root.ID)
	c.requireOwner(key, root.ID)
	return &collection{Root: root, c: c, key: key, prefix: root.Elements(), expiry: c.expiryOf(key), stored: true}
}

// create returns an empty collection with a new generation.
func (c *call) create(key string, t encoding.Type) *collection {
	root := encoding.Root{Type: t, ID: encoding.NewID(key)}
	return &collection{Root: root, c: c, key: key, prefix: root.Elements()}
}

// replace returns an empty collection. Saving it replaces whatever the key holds.
func (c *call) replace(key string, t encoding.Type) *collection {
	o := c.create(key, t)
	o.changed = true
	return o
}

// save writes the root if an element has changed, even if the root stays the same. WATCH and
// blocked commands look only at the root.
func (o *collection) save() {
	switch c := o.c; {
	case !o.changed:
	case o.Count > 0 || o.Type == encoding.Stream:
		if o.Type == encoding.SortedSet {
			sortedSet{o}.saveIndex()
		}
		c.put(o.key, o.Encode(), o.expiry)
		if !o.stored {
			c.put(o.Owner(), []byte(o.key), expiry{})
		}
	case o.Index.Exists: // the clean-up deletes the index
		c.delete(o.key)
	case o.stored: // each element was deleted, so nothing is left for the clean-up
		c.delete(o.key)
		c.delete(o.Owner())
	default:
		c.deleteExisting(o.key)
	}
}

func (o *collection) elementKey(suffix string) string {
	if n := len(o.prefix) + len(suffix); n > encoding.MaxKeyBytes {
		exceed("key is too long: with the name of an element, group or consumer it takes %d bytes, the limit is %d", n, encoding.MaxKeyBytes)
	}
	return o.prefix + suffix
}

func (o *collection) put(suffix string, value []byte) {
	o.c.put(o.elementKey(suffix), value, expiry{})
	o.changed = true
}

func (o *collection) delete(suffix string) {
	o.c.delete(o.elementKey(suffix))
	o.changed = true
}

// after returns the lowest suffix above all that begin with a letter.
func after(letter string) string { return string(rune(letter[0] + 1)) }

// length returns the command that counts the elements of a type.
func length(t encoding.Type) func(*call) {
	return func(c *call) { c.w.Int(c.open(c.key(1), t).Count) }
}

// firstOf returns the first collection that exists. Otherwise it returns nil, and a blocking
// command waits.
func (c *call) firstOf(keys []string, t encoding.Type, timeout time.Duration) *collection {
	for i, value := range c.getAll(keys...) {
		if value != nil && (!c.resumed || encoding.TypeOf(value) == t) {
			return c.open(keys[i], t)
		}
	}
	if timeout != noWait {
		c.wait = &Wait{Timeout: timeout}
	}
	return nil
}

// noWait is the timeout of commands that do not block.
const noWait time.Duration = -1

// multiPop parses LMPOP, ZMPOP and their blocking forms. The two words name the ends. If there is a
// collection, it begins the reply, and the caller adds the elements.
func (c *call) multiPop(t encoding.Type, blocking bool, front, back string) (o *collection, from side, n int64) {
	i := 1
	if blocking {
		i++
	}
	end := i + 1 + int(min(c.atLeast(i, 1, errNumKeys), int64(len(c.args))))
	from, n = side(c.either(end, back, front)), 1
	if c.option(end+1, "count") {
		n = c.atLeast(end+2, 1, "ERR count should be greater than 0")
		c.atMost(end + 3)
	}
	timeout := noWait
	if blocking {
		timeout = c.timeout(1)
	}
	if o = c.firstOf(c.keys(i+1, end), t, timeout); o == nil {
		c.w.NullArray()
		return nil, false, 0
	}
	c.w.Array(2)
	c.w.BulkString(nameOf(o.key))
	return o, from, n
}

// blockingPop parses BLPOP and its like. If there is a collection, it begins a reply of some parts
// with its key.
func (c *call) blockingPop(t encoding.Type, parts int) *collection {
	last := len(c.args) - 1
	o := c.firstOf(c.keys(1, last), t, c.timeout(last))
	if o == nil {
		c.w.NullArray()
		return nil
	}
	c.w.Array(parts)
	c.w.BulkString(nameOf(o.key))
	return o
}

// with binds the second parameter of a function that serves several commands.
func with[T any](run func(*call, T), arg T) func(*call) { return func(c *call) { run(c, arg) } }
