package command

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// The sizes up to which Redis keeps a value in a compact encoding, with its default settings.
const (
	embeddedBytes   = 44
	listpackBytes   = 64
	listpackFields  = 512
	listpackMembers = 128
	intsetMembers   = 512
)

const errNoFrequency = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. " +
	"Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

// object is OBJECT. Keys never share a value, and nothing records when they were last used.
func object(c *call) {
	switch sub := c.subcommandOf(map[string]int{"encoding": 3, "freq": 3, "idletime": 3, "refcount": 3}); {
	case sub == "help":
		c.w.Lines("OBJECT <subcommand> describes a key:",
			"ENCODING <key>", "    The encoding that Redis would choose for its value.",
			"FREQ <key>", "    An error, because anode does not count accesses.",
			"IDLETIME <key>", "    Always 0, because anode does not record accesses.",
			"REFCOUNT <key>", "    Always 1.", "HELP", "    This text.")
	case c.get(c.key(2)) == nil:
		c.w.Null()
	case sub == "encoding":
		c.w.BulkString(c.encodingOf(c.key(2)))
	case sub == "freq":
		fail(errNoFrequency)
	default:
		c.w.Bit(sub == "refcount")
	}
}

// encodingOf returns the encoding that Redis chooses when it loads the value of a key.
func (c *call) encodingOf(key string) string {
	short := func(e element) bool { return len(e.name) <= listpackBytes && len(e.value) <= listpackBytes }
	choose := func(t encoding.Type, most int64, fits func(element) bool, compact, general string) string {
		if o := c.open(key, t); o.Count > most || slices.ContainsFunc(o.allStored(), func(e element) bool { return !fits(e) }) {
			return general
		}
		return compact
	}
	switch t := c.typeOf(key); t {
	case encoding.String:
		s := c.getString(key)
		if len(s) > embeddedBytes {
			return "raw"
		}
		if _, ok := ParseInt(s); ok {
			return "int"
		}
		return "embstr"
	case encoding.List:
		return "quicklist"
	case encoding.Hash:
		return choose(t, listpackFields, short, "listpack", "hashtable")
	case encoding.Set:
		return choose(t, intsetMembers, func(e element) bool { _, ok := ParseInt([]byte(e.name)); return ok }, "intset", "hashtable")
	case encoding.SortedSet:
		return choose(t, listpackMembers, short, "listpack", "skiplist")
	default:
		return t.String()
	}
}

// memory is MEMORY USAGE. It estimates the bytes of stored keys and values from some elements.
func memory(c *call) {
	switch {
	case c.word(1) != "usage":
		failf("ERR unknown subcommand '%.128s'. There is only MEMORY USAGE.", c.args[1])
	case len(c.args) < 3:
		fail(ArityError("memory|usage"))
	}
	key, samples := c.key(2), int64(5)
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
