// Package codec encodes and decodes a struct without reflection, with one function that names its
// fields in their order:
//
//	func (r *Read) fields(c codec.Coder) []byte {
//		c.Struct(3)
//		c.Bytes(&r.Key)
//		c.Bool(&r.Found)
//		c.Nested(r.At.fields)
//		return c.End()
//	}
//
// The bytes are those of [wire.AppendValue]. Decoding leaves the fields that an older sender did
// not send as they are, and skips those that a newer one has added. Encoding only reads the value.
package codec

import (
	"unsafe"

	"github.com/anodekv/anode/internal/wire"
)

// Coder encodes or decodes one struct. It is passed by value, because a pointer that is passed to a
// function value would move it to the heap.
type Coder struct {
	out  []byte
	in   *wire.Decoder // nil when encoding
	left int           // the fields of the struct that have not been read from in
}

// The most frequent values take one byte. It is appended here, which is faster than to replace out
// by the result of a function of package wire.
const (
	maxShortUint = 0x7f
	shortArray   = 0x90 // plus the number of elements
	longArray    = 0xdc // followed by that number, in two bytes
	null         = 0xc0
	no, yes      = 0xc2, 0xc3
)

// To returns a Coder that appends to dst.
func To(dst []byte) Coder { return Coder{out: dst} }

// From returns a Coder that decodes from d, which also keeps the error.
func From(d *wire.Decoder) Coder { return Coder{in: d} }

// Define defines T as the body of a kind, like [wire.Define].
func Define[T any](kind wire.Kind, fields func(*T, Coder) []byte) wire.Codec[T] {
	return wire.DefineFunc(kind,
		func(dst []byte, v *T) []byte { return fields(v, To(dst)) },
		func(d *wire.Decoder, v *T) { fields(v, From(d)) })
}

// Struct begins a struct of n fields.
func (c *Coder) Struct(n int) {
	switch {
	case c.in != nil:
		c.left = c.in.Struct()
	case n < 16:
		c.out = append(c.out, shortArray+byte(n))
	default:
		c.out = append(c.out, longArray, byte(n>>8), byte(n))
	}
}

// StructWithOptional begins a struct of n fields and some optional ones, of which used says whether
// they have a value. It returns how many of them the caller must code: up to the last used one, or
// those that were sent when decoding.
func (c *Coder) StructWithOptional(n int, used ...bool) int {
	if c.in != nil {
		c.left = c.in.Struct()
		return min(max(c.left-n, 0), len(used))
	}
	more := len(used)
	for more > 0 && !used[more-1] {
		more--
	}
	c.Struct(n + more)
	return more
}

// End ends the struct. It returns the extended dst of [To], or nil when decoding.
func (c *Coder) End() []byte {
	if c.left > 0 {
		c.in.End(c.left, 0)
	}
	return c.out
}

// next moves to the next field, and reports whether the sender has sent it.
func (c *Coder) next() bool {
	c.left--
	return c.left >= 0
}

// Bool codes a bool.
func (c *Coder) Bool(p *bool) {
	switch {
	case c.in == nil && *p:
		c.out = append(c.out, yes)
	case c.in == nil:
		c.out = append(c.out, no)
	case c.next():
		*p = c.in.Bool()
	}
}

// Uint codes an unsigned integer. Decoding fails if the number does not fit into T.
func Uint[T ~uint8 | ~uint16 | ~uint32 | ~uint64](c *Coder, p *T) {
	switch {
	case c.in == nil && *p <= maxShortUint:
		c.out = append(c.out, byte(*p))
	case c.in == nil:
		c.out = wire.AppendUint(c.out, uint64(*p))
	case c.next():
		*p = T(c.in.Uint(8 * int(unsafe.Sizeof(*p))))
	}
}

// Int codes a signed integer.
func Int[T ~int | ~int64](c *Coder, p *T) {
	if c.in == nil {
		c.out = wire.AppendInt(c.out, int64(*p))
	} else if c.next() {
		*p = T(c.in.Int())
	}
}

// Bytes codes a byte slice.
func (c *Coder) Bytes(p *[]byte) {
	if c.in == nil {
		c.out = wire.AppendBytes(c.out, *p)
	} else if c.next() {
		*p = c.in.Bytes()
	}
}

// Fixed codes an array of bytes, given as a slice of all of it.
func (c *Coder) Fixed(array []byte) {
	if c.in == nil {
		c.out = wire.AppendBytes(c.out, array)
	} else if c.next() {
		c.in.Fixed(array)
	}
}

// Nested codes a field that is a struct.
func (c *Coder) Nested(fields func(Coder) []byte) {
	if c.in == nil || c.next() {
		c.out = fields(Coder{out: c.out, in: c.in})
	}
}

// With codes a field with a pair of functions. It is for the types of other packages.
func With[T any](c *Coder, p *T, encode func([]byte, *T) []byte, decode func(*wire.Decoder, *T)) {
	if c.in == nil {
		c.out = encode(c.out, p)
	} else if c.next() {
		decode(c.in, p)
	}
}

// List codes a list of structs. Like all lists, it is decoded into the memory of *p if it fits.
func List[T any](c *Coder, p *[]T, fields func(*T, Coder) []byte) {
	switch {
	case c.in == nil && *p == nil:
		c.out = append(c.out, null)
	case c.in == nil:
		c.out = wire.AppendList(c.out, *p, func(dst []byte, v *T) []byte { return fields(v, To(dst)) })
	case c.next():
		*p = wire.DecodeList(c.in, *p, func(d *wire.Decoder, v *T) { fields(v, From(d)) })
	}
}

// BytesList codes a list of byte slices.
func (c *Coder) BytesList(p *[][]byte) {
	if c.in == nil {
		c.out = wire.AppendList(c.out, *p, wire.AppendElem)
	} else if c.next() {
		*p = wire.DecodeList(c.in, *p, wire.DecodeElem)
	}
}

// IntList codes a list of signed integers.
func (c *Coder) IntList(p *[]int64) {
	if c.in == nil {
		c.out = wire.AppendList(c.out, *p, func(dst []byte, n *int64) []byte { return wire.AppendInt(dst, *n) })
	} else if c.next() {
		*p = wire.DecodeList(c.in, *p, func(d *wire.Decoder, n *int64) { *n = d.Int() })
	}
}

// UintList codes a list of unsigned integers that are wider than a byte.
func UintList[T ~uint16 | ~uint32 | ~uint64](c *Coder, p *[]T) {
	if c.in == nil {
		c.out = wire.AppendList(c.out, *p, func(dst []byte, n *T) []byte { return wire.AppendUint(dst, uint64(*n)) })
	} else if c.next() {
		*p = wire.DecodeList(c.in, *p, func(d *wire.Decoder, n *T) { *n = T(d.Uint(8 * int(unsafe.Sizeof(*n)))) })
	}
}
