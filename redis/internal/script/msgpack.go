package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

// packedDepth is the level from which cmsgpack.pack writes tables as nil. That ends cycles.
const packedDepth = 16

// The first bytes of MessagePack values. Each name with a size is followed by those for twice the
// size.
const (
	fixMap, fixArray, fixString, fixNegative = 0x80, 0x90, 0xa0, 0xe0
	codeNil, codeFalse, codeTrue             = 0xc0, 0xc2, 0xc3
	codeBinary8, codeFloat32, codeUint8      = 0xc4, 0xca, 0xcc
	codeInt8, codeString8                    = 0xd0, 0xd9
	codeArray16, codeMap16                   = 0xdc, 0xde
)

func (v *vm) msgpackFunctions() functions {
	return functions{
		"pack": func(l *lua.LState) int {
			l.CheckAny(1)
			var out []byte
			for i := range l.GetTop() {
				out = v.appendPacked(l, out, l.Get(i+1), 0)
			}
			v.check(l, len(out))
			return push(l, lua.LString(out))
		},
		"unpack":       func(l *lua.LState) int { return v.unpackValues(l, math.MaxInt, 0) - 1 },
		"unpack_one":   func(l *lua.LState) int { return v.unpackValues(l, 1, optionalInt(l, 2, 0)) },
		"unpack_limit": func(l *lua.LState) int { return v.unpackValues(l, intArg(l, 2), optionalInt(l, 3, 0)) },
	}
}

// appendUint appends the low bytes of n, the highest one first.
func appendUint(out []byte, n uint64, size int) []byte {
	for i := size - 1; i >= 0; i-- {
		out = append(out, byte(n>>(8*i)))
	}
	return out
}

func readUint(s string) (n uint64) {
	for _, c := range []byte(s) {
		n = n<<8 | uint64(c)
	}
	return n
}

// signed extends the sign of an integer of some bytes.
func signed(n uint64, size int) int64 { return int64(n<<(64-8*size)) >> (64 - 8*size) }

// appendSized appends n with the first code, from that for size on, that has room for it.
func appendSized(out []byte, code byte, size int, n int64) []byte {
	for n >= 0 && n>>(8*size) != 0 || n < 0 && signed(uint64(n), size) != n {
		code, size = code+1, 2*size
	}
	return appendUint(append(out, code), uint64(n), size)
}

func (v *vm) appendPacked(l *lua.LState, out []byte, value lua.LValue, depth int) []byte {
	v.check(l, len(out))
	switch value := value.(type) {
	case lua.LBool:
		if value {
			return append(out, codeTrue)
		}
		return append(out, codeFalse)
	case lua.LNumber:
		return appendPackedNumber(out, float64(value))
	case lua.LString:
		if len(value) < 32 {
			return append(append(out, fixString+byte(len(value))), value...)
		}
		return append(appendSized(out, codeString8, 1, int64(len(value))), value...)
	case *lua.LTable:
		if depth == packedDepth {
			break
		}
		count, highest := shape(value)
		fix, code := byte(fixArray), byte(codeArray16)
		if count != highest {
			fix, code = fixMap, codeMap16
		}
		if count < 16 {
			out = append(out, fix+byte(count))
		} else {
			out = appendSized(out, code, 2, int64(count))
		}
		for key, element := range entries(value) {
			if fix == fixMap {
				out = v.appendPacked(l, out, key, depth+1)
			}
			out = v.appendPacked(l, out, element, depth+1)
		}
		return out
	}
	return append(out, codeNil)
}

func appendPackedNumber(out []byte, f float64) []byte {
	switch whole := f == math.Trunc(f) && f >= -1<<63 && f < 1<<63; {
	case whole && f >= -32 && f < 128:
		return append(out, byte(int8(f)))
	case whole && f < 0:
		return appendSized(out, codeInt8, 1, int64(f))
	case whole:
		return appendSized(out, codeUint8, 1, int64(f))
	case float64(float32(f)) == f:
		return appendUint(append(out, codeFloat32), uint64(math.Float32bits(float32(f))), 4)
	}
	return appendUint(append(out, codeFloat32+1), math.Float64bits(f), 8)
}

// unpackValues returns the offset of the rest, or -1 at the end, and up to limit values.
func (v *vm) unpackValues(l *lua.LState, limit, offset int) int {
	text := stringArg(l, 1)
	if limit < 0 || offset < 0 || offset > len(text) {
		l.RaiseError("Invalid request to unpack with offset of %d and limit of %d.", offset, limit)
	}
	u := unpacker{v, l, text[offset:]}
	l.SetTop(0)
	l.Push(lua.LNumber(-1))
	for ; limit > 0 && u.rest != ""; limit-- {
		l.Push(u.value(0))
	}
	if u.rest != "" {
		l.Replace(1, lua.LNumber(len(text)-len(u.rest)))
	}
	return l.GetTop()
}

type unpacker struct {
	vm   *vm
	l    *lua.LState
	rest string
}

func (u *unpacker) take(n uint64) (s string) {
	if n > uint64(len(u.rest)) {
		u.l.RaiseError("Missing bytes in input.")
	}
	s, u.rest = u.rest[:n], u.rest[n:]
	return s
}

// number reads an integer of 1<<power bytes.
func (u *unpacker) number(power uint64) uint64 { return readUint(u.take(1 << power)) }

func (u *unpacker) value(depth int) lua.LValue {
	u.vm.check(u.l, 0)
	switch c := u.number(0); {
	case depth > maxDepth:
		u.vm.exceed("its MessagePack data is nested too deeply")
	case c < fixMap || c >= fixNegative:
		return lua.LNumber(int8(c))
	case c < fixString:
		return u.table(c%16, c < fixArray, depth)
	case c < codeNil:
		return lua.LString(u.take(c - fixString))
	case c == codeNil:
		return lua.LNil
	case c == codeFalse || c == codeTrue:
		return lua.LBool(c == codeTrue)
	case c-codeBinary8 < 3:
		return lua.LString(u.take(u.number(c - codeBinary8)))
	case c-codeString8 < 3:
		return lua.LString(u.take(u.number(c - codeString8)))
	case c == codeFloat32:
		return lua.LNumber(math.Float32frombits(uint32(u.number(2))))
	case c == codeFloat32+1:
		return lua.LNumber(math.Float64frombits(u.number(3)))
	case c-codeUint8 < 4:
		return lua.LNumber(u.number(c - codeUint8))
	case c-codeInt8 < 4:
		return lua.LNumber(signed(u.number(c-codeInt8), 1<<(c-codeInt8)))
	case c >= codeArray16:
		return u.table(u.number(1+c%2), c >= codeMap16, depth)
	}
	u.l.RaiseError("Bad data format in input.")
	return nil
}

// table grows with the values that are there, whatever number the input announces.
func (u *unpacker) table(n uint64, isMap bool, depth int) lua.LValue {
	t := u.l.CreateTable(1, 1)
	for i := range n {
		if first := u.value(depth + 1); isMap {
			checkedSet(u.l, t, first, u.value(depth+1))
		} else {
			t.RawSet(lua.LNumber(i+1), first)
		}
	}
	return t
}
