package script

import (
	"math"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// The library struct, with the sizes of C on a little-endian machine of 64 bits.

// fieldSizes has the default number after each letter of a format.
var fieldSizes = map[byte]int{
	'b': 1, 'B': 1, 'h': 2, 'H': 2, 'i': 4, 'I': 4, 'l': 8, 'L': 8, 'T': 8, 'f': 4, 'd': 8,
	'x': 1, 'c': 1, 's': 0, '!': 8, '<': 0, '>': 0, ' ': 0,
}

// layout reads the fields of a format.
type layout struct {
	l         *lua.LState
	rest      string
	bigEndian bool
	alignment int
	// kind and size describe the present field.
	kind byte
	size int
}

func newLayout(l *lua.LState) layout { return layout{l: l, rest: stringArg(l, 1), alignment: 1} }

func (f *layout) next() bool {
	for f.rest != "" {
		var ok bool
		f.kind, f.rest = f.rest[0], f.rest[1:]
		f.size, ok = fieldSizes[f.kind]
		if rest := strings.TrimLeft(f.rest, "0123456789"); len(rest) < len(f.rest) && strings.IndexByte("iIc!", f.kind) >= 0 {
			f.size, _ = strconv.Atoi(f.rest[:len(f.rest)-len(rest)]) // the highest number if it overflows
			f.rest, ok = rest, f.size >= 1 && f.size <= 8 || f.kind == 'c' && f.size <= maxStringBytes
		}
		if !ok {
			f.l.ArgError(1, "invalid format option or size at '"+string(f.kind)+"'")
		}
		switch f.kind {
		case ' ':
		case '<', '>':
			f.bigEndian = f.kind == '>'
		case '!':
			f.alignment = f.size
		default:
			return true
		}
	}
	return false
}

// padding returns the number of bytes between an offset and the field.
func (f *layout) padding(offset int) int {
	if f.kind == 'c' || f.kind == 's' {
		return 0
	}
	return -offset & (min(f.size, f.alignment) - 1)
}

// order converts between big-endian bytes and the order of the format.
func (f *layout) order(b []byte) []byte {
	if !f.bigEndian {
		slices.Reverse(b)
	}
	return b
}

func structSize(l *lua.LState) int {
	size := 0
	for f := newLayout(l); f.next(); size += f.padding(size) + f.size {
		if f.size == 0 {
			l.ArgError(1, "options 'c0' and 's' have no fixed size")
		}
	}
	return push(l, lua.LNumber(size))
}

func (v *vm) structPack(l *lua.LState) int {
	var out []byte
	for f, arg := newLayout(l), 2; f.next(); v.check(l, len(out)) {
		if f.kind == 'x' {
			out = append(out, 0)
			continue
		}
		out = append(append(out, make([]byte, f.padding(len(out)))...), f.encode(arg)...)
		arg++
	}
	return push(l, lua.LString(out))
}

func (f *layout) encode(arg int) string {
	var n uint64
	switch f.kind {
	case 's':
		return stringArg(f.l, arg) + "\x00"
	case 'c':
		s := stringArg(f.l, arg)
		if len(s) < f.size {
			f.l.ArgError(arg, "string too short")
		}
		if f.size > 0 {
			s = s[:f.size]
		}
		return s
	case 'f':
		n = uint64(math.Float32bits(float32(numberArg(f.l, arg))))
	case 'd':
		n = math.Float64bits(numberArg(f.l, arg))
	default:
		n = unsigned(numberArg(f.l, arg))
	}
	return string(f.order(appendUint(nil, n, f.size)))
}

func (v *vm) structUnpack(l *lua.LState) int {
	f, data, offset := newLayout(l), stringArg(l, 2), optionalInt(l, 3, 1)-1
	if offset < 0 {
		l.ArgError(3, "offset must be 1 or greater")
	}
	for l.SetTop(0); f.next(); offset += f.size {
		v.check(l, 0)
		offset += f.padding(offset)
		if f.kind == 'c' && f.size == 0 { // the previous value is the size
			f.size = intArg(l, -1)
			l.Pop(1)
		} else if f.kind == 's' {
			s, _, _ := strings.Cut(data[min(offset, len(data)):], "\x00")
			f.size = len(s) + 1
		}
		if f.size < 0 || offset+f.size > len(data) {
			l.ArgError(2, "data string too short")
		}
		if f.kind != 'x' {
			l.Push(f.decode(data[offset : offset+f.size]))
		}
	}
	l.Push(lua.LNumber(offset + 1))
	return l.GetTop()
}

func (f *layout) decode(s string) lua.LValue {
	switch f.kind {
	case 'c':
		return lua.LString(s)
	case 's':
		return lua.LString(s[:len(s)-1])
	}
	n := readUint(string(f.order([]byte(s))))
	switch f.kind {
	case 'f':
		return lua.LNumber(math.Float32frombits(uint32(n)))
	case 'd':
		return lua.LNumber(math.Float64frombits(n))
	case 'b', 'h', 'i', 'l':
		return lua.LNumber(signed(n, f.size))
	}
	return lua.LNumber(n)
}
