package command

import (
	"math"
	"strconv"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/encoding"
)

var stringCommands = []*Command{
	{"get", 2, 0, oneKey, func(c *call) { c.w.BulkOrNull(c.getString(c.key(1))) }},
	{"getdel", 2, Write, oneKey, getdel},
	{"getex", -2, Write, oneKey, getex},
	{"getset", 3, Write, oneKey, getset},
	{"mget", -2, 0, allKeys, mget},
	{"set", -3, Write, oneKey, set},
	{"setex", 4, Write, oneKey, inSeconds.setex},
	{"psetex", 4, Write, oneKey, inMilliseconds.setex},
	{"setnx", 3, Write, oneKey, msetnx},
	{"mset", -3, Write, keysAndValues, mset},
	{"msetnx", -3, Write, keysAndValues, msetnx},
	{"append", 3, Write, oneKey, appendString},
	{"strlen", 2, 0, oneKey, func(c *call) { c.w.Int(int64(len(c.getString(c.key(1))))) }},
	{"getrange", 4, 0, oneKey, getrange},
	{"substr", 4, 0, oneKey, getrange},
	{"setrange", 4, Write, oneKey, setrange},
	{"lcs", -3, 0, twoKeys, lcs},
	{"incr", 2, Write, oneKey, func(c *call) { increment(c, 1) }},
	{"decr", 2, Write, oneKey, func(c *call) { increment(c, -1) }},
	{"incrby", 3, Write, oneKey, func(c *call) { increment(c, c.int(2)) }},
	{"decrby", 3, Write, oneKey, decrby},
	{"incrbyfloat", 3, Write, oneKey, incrbyfloat},
}

// getString returns the string at a key, or nil. It must not be changed.
func (c *call) getString(key string) []byte { return asString(c.get(key)) }

func asString(stored []byte) []byte {
	s, ok := encoding.DecodeString(stored)
	if !ok {
		fail(WrongType)
	}
	return s
}

func (c *call) putString(key string, s []byte, e expiry) { c.put(key, encoding.EncodeString(s), e) }

// changeString replaces the string old, which may be nil, and keeps the expiry.
func (c *call) changeString(key string, old, s []byte) {
	var e expiry
	if old != nil {
		e = c.expiryOf(key)
	}
	c.putString(key, s, e)
}

// editString is changeString for a change of a few bytes. edit gets old with zeros up to at least n
// bytes, perhaps in the same memory. So the command must not reply with an error afterwards.
func (c *call) editString(key string, old []byte, n int64, edit func(s []byte)) (length int64) {
	checkLength(n)
	c.require(acl.Write, key)
	s := extra.Of(c.tx).Editable(key, old, max(int(n), len(old)))
	edit(s)
	c.changeString(key, old, s)
	return int64(len(s))
}

// grown returns a copy of s that zeros fill up to at least n bytes.
func grown(s []byte, n int64) []byte {
	checkLength(n)
	b := make([]byte, max(int(n), len(s)))
	copy(b, s)
	return b
}

func getdel(c *call) {
	s := c.getString(c.key(1))
	if s != nil {
		c.delete(c.key(1))
	}
	c.w.BulkOrNull(s)
}

// setOptions are the options of SET and GETEX.
type setOptions struct {
	nx, xx, get bool
	// timing is the option about the expiry, and timeArg the index of its argument, or 0.
	timing  string
	timeArg int
}

func (c *call) setOptions(first int) (o setOptions) {
	isSet := c.name == "set"
	for i := first; i < len(c.args); i++ {
		word := c.word(i)
		_, timed := timeUnits[word]
		switch {
		case isSet && word == "nx" && !o.xx:
			o.nx = true
		case isSet && word == "xx" && !o.nx:
			o.xx = true
		case isSet && word == "get":
			o.get = true
		case o.timing != "" && o.timing != word:
			fail(errSyntax)
		case isSet && word == "keepttl", !isSet && word == "persist":
			o.timing = word
		case timed && i+1 < len(c.args):
			i++
			o.timing, o.timeArg = word, i
		default:
			fail(errSyntax)
		}
	}
	return o
}

func (o *setOptions) expiry(c *call) expiry {
	if o.timeArg == 0 {
		return expiry{}
	}
	return timeUnits[o.timing].parse(c, o.timeArg, 1)
}

func getex(c *call) {
	key, o := c.key(1), c.setOptions(2)
	s := c.getString(key)
	if s != nil && (o.timeArg > 0 || o.timing == "persist" && !c.expiryOf(key).at.IsZero()) {
		c.putString(key, s, o.expiry(c))
	}
	c.w.BulkOrNull(s)
}

func set(c *call) {
	key, o := c.key(1), c.setOptions(3)
	e, keep := o.expiry(c), o.timing == "keepttl"
	var old []byte
	if o.nx || o.xx || o.get || keep {
		old = c.get(key)
	}
	if keep && old != nil {
		e = c.expiryOf(key)
	}
	ok := !(o.nx && old != nil) && !(o.xx && old == nil)
	if ok {
		c.putString(key, c.args[2], e)
	}
	switch {
	case o.get:
		c.w.BulkOrNull(asString(old))
	case ok:
		c.w.OK()
	default:
		c.w.Null()
	}
}

func (u timeUnit) setex(c *call) {
	c.putString(c.key(1), c.args[3], u.parse(c, 2, 1))
	c.w.OK()
}

func getset(c *call) {
	c.w.BulkOrNull(c.getString(c.key(1)))
	c.putString(c.key(1), c.args[2], expiry{})
}

func mget(c *call) {
	c.w.Array(len(c.args) - 1)
	values := c.getAll(c.keys(1, len(c.args))...)
	c.growReply(values)
	for _, value := range values {
		s, _ := encoding.DecodeString(value)
		c.w.BulkOrNull(s)
	}
}

// pairedKeys returns the keys of a command whose arguments are keys and values.
func (c *call) pairedKeys() (keys []string) {
	if len(c.args)%2 == 0 {
		fail(ArityError(c.name))
	}
	for i := 1; i < len(c.args); i += 2 {
		keys = append(keys, c.key(i))
	}
	return keys
}

func (c *call) putPairs(keys []string) {
	for i, key := range keys {
		c.putString(key, c.args[2+2*i], expiry{})
	}
}

func mset(c *call) {
	c.putPairs(c.pairedKeys())
	c.w.OK()
}

func msetnx(c *call) {
	keys := c.pairedKeys()
	ok := existing(c.exist(keys...)) == 0
	if ok {
		c.putPairs(keys)
	}
	c.w.Bit(ok)
}

func appendString(c *call) {
	key := c.key(1)
	old := c.getString(key)
	c.w.Int(c.writePart(key, old, int64(len(old)), c.args[2]))
}

// writePart writes into the string old at an offset, and returns the new length.
func (c *call) writePart(key string, old []byte, offset int64, part []byte) int64 {
	return c.editString(key, old, offset+int64(len(part)), func(s []byte) { copy(s[offset:], part) })
}

func getrange(c *call) {
	start, stop, s := c.int(2), c.int(3), c.getString(c.key(1))
	first, n := stringSpan(start, stop, int64(len(s)))
	c.w.Bulk(s[first : first+n])
}

func setrange(c *call) {
	key, offset, part := c.key(1), c.int(2), c.args[3]
	if offset < 0 {
		fail("ERR offset is out of range")
	}
	old := c.getString(key)
	if len(part) == 0 {
		c.w.Int(int64(len(old)))
		return
	}
	checkLength(offset) // so that the sum cannot overflow
	c.w.Int(c.writePart(key, old, offset, part))
}

func increment(c *call, delta int64) {
	key := c.key(1)
	old := c.getString(key)
	sum := addInt(old, delta, errNotInteger)
	c.changeString(key, old, strconv.AppendInt(nil, sum, 10))
	c.w.Int(sum)
}

func decrby(c *call) {
	delta := c.int(2)
	if delta == math.MinInt64 {
		fail("ERR decrement would overflow")
	}
	increment(c, -delta)
}

func incrbyfloat(c *call) {
	key := c.key(1)
	old := c.getString(key)
	sum := addLong(parseLong(old, errNotFloat), parseLong(c.args[2], errNotFloat))
	c.changeString(key, old, sum)
	c.w.Bulk(sum)
}
