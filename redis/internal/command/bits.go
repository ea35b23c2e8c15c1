package command

import (
	"bytes"
	"math/big"
	"math/bits"
)

var bitCommands = []*Command{
	{"getbit", 3, 0, oneKey, getbit},
	{"setbit", 4, Write, oneKey, setbit},
	{"bitcount", -2, 0, oneKey, bitcount},
	{"bitpos", -3, 0, oneKey, bitpos},
	{"bitop", -4, Write, Positions{First: 2, Last: -1, Step: 1}, bitop},
	{"bitfield", -2, Write, oneKey, bitfield},
	{"bitfield_ro", -2, 0, oneKey, bitfield},
}

// bitAt returns a bit of s. Bits beyond the end are 0.
func bitAt(s []byte, i int64) int64 {
	if i/8 >= int64(len(s)) {
		return 0
	}
	return int64(s[i/8] >> (7 - i%8) & 1)
}

func setBitAt(s []byte, i, bit int64) {
	s[i/8] = s[i/8]&^(0x80>>(i%8)) | byte(bit)<<(7-i%8)
}

// bitOffset parses an offset that counts units of some bits.
func bitOffset(arg []byte, unit int64) int64 {
	n, ok := ParseInt(arg)
	if !ok || n < 0 || n > (1<<32-1)/unit {
		fail("ERR bit offset is not an integer or out of range")
	}
	return n * unit
}

func getbit(c *call) {
	offset := bitOffset(c.args[2], 1)
	c.w.Int(bitAt(c.getString(c.key(1)), offset))
}

func setbit(c *call) {
	key, offset := c.key(1), bitOffset(c.args[2], 1)
	bit, ok := ParseInt(c.args[3])
	if !ok || bit&^1 != 0 {
		fail("ERR bit is not an integer or out of range")
	}
	old := c.getString(key)
	was := bitAt(old, offset)
	if was != bit || offset/8 >= int64(len(old)) {
		c.editString(key, old, offset/8+1, func(s []byte) { setBitAt(s, offset, bit) })
	}
	c.w.Int(was)
}

// bitRange parses "[start [stop [BYTE|BIT]]]" at argument i. The unit is in bits.
func (c *call) bitRange(i int) (start, stop, unit int64) {
	c.atMost(i + 3)
	stop, unit = -1, 8
	if len(c.args) > i {
		start = c.int(i)
	}
	if len(c.args) > i+1 {
		stop = c.int(i + 1)
	}
	if len(c.args) > i+2 && c.either(i+2, "bit", "byte") {
		unit = 1
	}
	return start, stop, unit
}

func bitcount(c *call) {
	s := c.getString(c.key(1))
	if s == nil {
		c.w.Int(0)
		return
	}
	if len(c.args) == 3 {
		fail(errSyntax)
	}
	start, stop, unit := c.bitRange(2)
	first, n := stringSpan(start, stop, int64(len(s))*8/unit)
	var ones int64
	for i, end := first*unit, (first+n)*unit; i < end; {
		if i%8 == 0 && i+8 <= end {
			ones, i = ones+int64(bits.OnesCount8(s[i/8])), i+8
		} else {
			ones, i = ones+bitAt(s, i), i+1
		}
	}
	c.w.Int(ones)
}

func bitpos(c *call) {
	bit := c.int(2)
	if bit&^1 != 0 {
		fail("ERR The bit argument must be 1 or 0.")
	}
	s := c.getString(c.key(1))
	if s == nil {
		c.w.Int(-bit)
		return
	}
	start, stop, unit := c.bitRange(3)
	length := int64(len(s)) * 8 / unit
	first, n := span(start, max(stop, -length), length)
	end := (first + n) * unit
	if n > 0 && len(c.args) < 5 {
		end++ // without a stop, zeros follow the string
	}
	for i := first * unit; i < end; i++ {
		if bitAt(s, i) == bit {
			c.w.Int(i)
			return
		}
	}
	c.w.Int(-1)
}

var bitOperations = map[string]func(a, b byte) byte{
	"and": func(a, b byte) byte { return a & b },
	"or":  func(a, b byte) byte { return a | b },
	"xor": func(a, b byte) byte { return a ^ b },
	"not": func(a, _ byte) byte { return ^a },
}

func bitop(c *call) {
	op, unary := bitOperations[c.word(1)], c.word(1) == "not"
	switch {
	case op == nil:
		fail(errSyntax)
	case unary && len(c.args) != 4:
		fail("ERR BITOP NOT must be called with a single source key.")
	}
	var n int64
	sources := c.getAll(c.keys(3, len(c.args))...)
	for i := range sources {
		sources[i] = asString(sources[i])
		n = max(n, int64(len(sources[i])))
	}
	result := grown(sources[0], n)
	if !unary {
		sources = sources[1:]
	}
	for _, s := range sources {
		c.load(int(n) - len(s))
		for i, b := range grown(s, n) {
			result[i] = op(result[i], b)
		}
	}
	if n == 0 {
		c.deleteExisting(c.key(2))
	} else {
		c.putString(c.key(2), result, expiry{})
	}
	c.w.Int(n)
}

// fieldOp is one operation of BITFIELD.
type fieldOp struct {
	verb, overflow       string
	signed               bool
	width, offset, value int64
}

var fieldArguments = map[string]int{"overflow": 1, "get": 2, "set": 3, "incrby": 3}

func (c *call) fieldOps() (ops []fieldOp) {
	overflow := "wrap"
	for i, n := 2, 0; i < len(c.args); i += 1 + n {
		op := fieldOp{verb: c.word(i), overflow: overflow}
		if n = fieldArguments[op.verb]; n == 0 || i+n >= len(c.args) {
			fail(errSyntax)
		}
		if op.verb == "overflow" {
			if overflow = c.word(i + 1); overflow != "wrap" && overflow != "sat" && overflow != "fail" {
				fail("ERR Invalid OVERFLOW type specified")
			}
			continue
		}
		kind, ok := c.args[i+1], false
		if len(kind) > 0 && (kind[0] == 'i' || kind[0] == 'u') {
			op.signed = kind[0] == 'i'
			op.width, ok = ParseInt(kind[1:])
		}
		if !ok || op.width < 1 || op.width > 64 || op.width == 64 && !op.signed {
			fail("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
		}
		if offset, inFields := bytes.CutPrefix(c.args[i+2], []byte("#")); inFields {
			op.offset = bitOffset(offset, op.width)
		} else {
			op.offset = bitOffset(offset, 1)
		}
		if op.verb != "get" {
			op.value = c.int(i + 3)
		}
		ops = append(ops, op)
	}
	return ops
}

// wrap cuts n to the width of the field.
func (op *fieldOp) wrap(n int64) int64 {
	unused := 64 - op.width
	if op.signed {
		return n << unused >> unused
	}
	return int64(uint64(n) << unused >> unused)
}

// next returns the new value of the field. It reports false if the operation fails by overflow.
func (op *fieldOp) next(old int64) (n int64, ok bool) {
	n, exact := op.value, big.NewInt(op.value)
	if op.verb == "incrby" {
		n += old
		exact.Add(exact, big.NewInt(old))
	} else if !op.signed {
		exact.SetUint64(uint64(n))
	}
	lowest := int64(0)
	if op.signed {
		lowest = -1 << (op.width - 1)
	}
	switch {
	case op.overflow == "wrap", exact.IsInt64() && op.wrap(n) == n:
		return op.wrap(n), true
	case op.overflow == "fail":
		return 0, false
	case exact.Sign() < 0:
		return lowest, true
	}
	return op.wrap(lowest - 1), true
}

// patchedString is a string with changes that leave its memory as it is.
type patchedString struct {
	old     []byte
	changed map[int64]byte // only the bytes that differ
}

func (p *patchedString) oldByte(i int64) byte {
	if i >= int64(len(p.old)) {
		return 0
	}
	return p.old[i]
}

func (p *patchedString) read(to []byte, first int64) {
	for i := range int64(len(to)) {
		var ok bool
		if to[i], ok = p.changed[first+i]; !ok {
			to[i] = p.oldByte(first + i)
		}
	}
}

func (p *patchedString) write(from []byte, first int64) {
	for i := range int64(len(from)) {
		if from[i] == p.oldByte(first+i) {
			delete(p.changed, first+i)
		} else {
			p.changed[first+i] = from[i]
		}
	}
}

// apply runs the operation, and returns its reply.
func (op *fieldOp) apply(p *patchedString) (reply int64, ok bool) {
	var old int64
	var room [9]byte
	first, offset := op.offset/8, op.offset%8
	s := room[:(offset+op.width+7)/8]
	p.read(s, first)
	for i := range op.width {
		old = old<<1 | bitAt(s, offset+i)
	}
	if old = op.wrap(old); op.verb == "get" {
		return old, true
	}
	n, ok := op.next(old)
	if !ok {
		return 0, false
	}
	for i := range op.width {
		setBitAt(s, offset+i, n>>(op.width-1-i)&1)
	}
	p.write(s, first)
	if op.verb == "set" {
		return old, true
	}
	return n, true
}

func bitfield(c *call) {
	key, ops := c.key(1), c.fieldOps()
	var length int64
	for _, op := range ops {
		if op.verb != "get" {
			length = max(length, (op.offset+op.width+7)/8)
		}
	}
	if length > 0 && c.name == "bitfield_ro" {
		fail("ERR BITFIELD_RO only supports the GET subcommand")
	}
	p := patchedString{c.getString(key), map[int64]byte{}}
	checkLength(length)
	c.w.Array(len(ops))
	for _, op := range ops {
		if n, ok := op.apply(&p); ok {
			c.w.Int(n)
		} else {
			c.w.Null()
		}
	}
	if len(p.changed) > 0 || length > int64(len(p.old)) {
		c.editString(key, p.old, length, func(s []byte) {
			for i, b := range p.changed {
				s[i] = b
			}
		})
	}
}
