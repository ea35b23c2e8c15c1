package command

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/encoding"
)

type sortOptions struct {
	descending, alpha bool
	unsorted          bool // BY has a pattern without a star
	skip, limit       int64
	by, store         string
	get               []string
}

func (c *call) sortOptions() (o sortOptions) {
	o.limit = -1
	for i := 2; i < len(c.args); i++ {
		switch word := c.word(i); {
		case word == "asc", word == "desc":
			o.descending = word == "desc"
		case word == "alpha":
			o.alpha = true
		case word == "limit" && i+2 < len(c.args):
			o.skip, o.limit = max(c.int(i+1), 0), c.int(i+2)
			i += 2
		case word == "by":
			i++
			o.by = string(c.arg(i))
			o.unsorted = o.unsorted || !strings.Contains(o.by, "*")
		case word == "get":
			i++
			o.get = append(o.get, string(c.arg(i)))
		case word == "store" && c.name == "sort":
			i++
			o.store = c.storedKey(c.arg(i))
		default:
			fail(errSyntax)
		}
	}
	if o.get == nil {
		o.get = []string{"#"}
	}
	return o
}

// sortTarget returns the index of the key after the last STORE, or 0.
func sortTarget(args [][]byte) (target int) {
	for i := 2; i < len(args); i++ {
		switch strings.ToLower(string(args[i])) {
		case "by", "get":
			i++
		case "store":
			i++
			target = i
		}
	}
	return target
}

func sortKey(c *call) {
	o, t := c.sortOptions(), c.typeOf(c.key(1))
	var names []string
	if t == encoding.Set || t == encoding.SortedSet {
		names = namesOf(sorted(t, c.open(c.key(1), t).all()))
	} else {
		l := c.list(1)
		for _, value := range l.slice(0, l.Count) {
			names = append(names, string(value))
		}
	}
	switch {
	case !o.unsorted:
		names = sortByWeight(names, c.substitute(cmp.Or(o.by, "#"), names), o.alpha)
	case t == encoding.Set:
		slices.Sort(names)
	}
	if o.descending {
		slices.Reverse(names)
	}
	names = names[min(o.skip, int64(len(names))):]
	if o.limit >= 0 {
		names = names[:min(o.limit, int64(len(names)))]
	}
	var columns [][][]byte
	for _, pattern := range o.get {
		columns = append(columns, c.substitute(pattern, names))
	}
	var result [][]byte
	for i := range names {
		for _, column := range columns {
			result = append(result, column[i])
		}
	}
	if o.store != "" {
		l := list{c.replace(o.store, encoding.List)}
		l.push(back, result...)
		l.save()
		c.w.Int(l.Count)
		return
	}
	c.w.Array(len(result))
	for _, value := range result {
		c.w.BulkOrNull(value)
	}
}

func sortByWeight(names []string, weights [][]byte, alpha bool) []string {
	items := make([]element, len(names))
	for i, weight := range weights {
		items[i].name = names[i]
		if alpha {
			items[i].value = weight
		} else if weight, _, _ = bytes.Cut(weight, []byte{0}); len(weight) > 0 { // as a string of C
			items[i].score = parseFloat(weight, "ERR One or more scores can't be converted into double")
		}
	}
	slices.SortFunc(items, func(a, b element) int {
		return cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.value, b.value), strings.Compare(a.name, b.name))
	})
	return namesOf(items)
}

// substitute returns what a pattern of SORT yields for each name, or nil: the name for "#", a
// string for "key*", and a field for "key*->field".
func (c *call) substitute(pattern string, names []string) [][]byte {
	values := make([][]byte, len(names))
	for i, name := range names {
		if c.load(len(pattern) + len(name)); pattern == "#" {
			values[i] = []byte(name)
		}
	}
	head, tail, ok := strings.Cut(pattern, "*")
	if !ok {
		return values
	}
	keyTail, field, _ := strings.Cut(tail, "->")
	if field != "" {
		tail = keyTail
	}
	var keys, fieldKeys []string
	var named, positions []int
	for i, name := range names {
		if key := encoding.Key(c.db, []byte(head+name+tail)); len(key) <= encoding.MaxKeyBytes { // longer ones do not exist
			keys, named = append(keys, key), append(named, i)
		}
	}
	for i, value := range c.getAll(keys...) {
		if field == "" {
			values[named[i]], _ = encoding.DecodeString(value)
		} else if encoding.TypeOf(value) == encoding.Hash {
			o := c.open(keys[i], encoding.Hash)
			fieldKeys = append(fieldKeys, o.elementKey(o.atName(field)))
			positions = append(positions, named[i])
		}
	}
	for i, value := range c.getAll(fieldKeys...) {
		values[positions[i]] = value
	}
	return values
}
