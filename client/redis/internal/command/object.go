package command

import (
	"cmp"
	"strings"

	"github.com/anodekv/anode/client/redis/internal/encoding"
)

// subcommand requires that argument 1 is a certain word, and that a key follows.
func (c *call) subcommand(word string) (key string) {
	switch {
	case c.word(1) != word:
		failf("ERR unknown subcommand '%.128s'. There is only %s.", c.args[1], strings.ToUpper(c.name+" "+word))
	case len(c.args) < 3:
		fail(ArityError(c.name + "|" + word))
	}
	return c.key(2)
}

// object is OBJECT REFCOUNT. Keys never share a value.
func object(c *call) {
	key := c.subcommand("refcount")
	if c.atMost(3); c.get(key) == nil {
		c.w.Null()
	} else {
		c.w.Int(1)
	}
}

// memory is MEMORY USAGE. It estimates the bytes of stored keys and values from some elements.
func memory(c *call) {
	key, samples := c.subcommand("usage"), int64(5)
	for i := 3; c.option(i, "samples"); i += 2 {
		samples = c.atLeast(i+1, 0, errSyntax)
	}
	value := c.get(key)
	if value == nil {
		c.w.Null()
		return
	}
	total := int64(len(key) + len(value))
	if t := encoding.TypeOf(value); t != encoding.String {
		var n, bytes int64
		o := c.open(key, t)
		for suffix, value := range o.scan("", "\xff", false, samples) {
			n, bytes = n+1, bytes+int64(len(o.prefix)+len(suffix)+len(value))
		}
		if t == encoding.SortedSet {
			bytes *= 2
		}
		total += int64(len(o.Owner())+len(key)) + bytes/cmp.Or(n, 1)*o.Count
	}
	c.w.Int(total)
}
