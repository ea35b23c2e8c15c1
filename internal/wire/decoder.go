package wire

import (
	"encoding/binary"
	"fmt"
	"unsafe"
)

// Decoder decodes a body of a kind that was defined with [DefineFunc]. After the first error all
// methods return zero values, so the caller need not check for errors in between. The codec returns
// the error at the end.
type Decoder struct {
	reader
	err   error
	share bool // decoded slices may point into the body
}

// DefineFunc is like [Define], for bodies of frequent messages: it encodes and decodes them with
// the given functions, without reflection. They must produce and accept the same bytes as
// [AppendValue] and [DecodeValue]. The tests compare them for all bodies.
func DefineFunc[T any](kind Kind, encode func([]byte, *T) []byte, decode func(*Decoder, *T)) Codec[T] {
	return Codec[T]{kind: kind, encode: encode, decode: decode}.register()
}

func (c Codec[T]) decodeFunc(b []byte, v *T, share bool) error {
	d := getDecoder()
	d.Reset(b)
	d.share = share
	c.decode(d, v)
	err := d.Finish()
	putDecoder(d)
	if err != nil {
		*v = *new(T) // discard partly decoded values
		return fmt.Errorf("%v: %w", c.kind, err)
	}
	return nil
}

// encodeAlone encodes v into a new slice of the exact size.
func (c Codec[T]) encodeAlone(v *T) []byte {
	e := getEncoder()
	e.scratch = c.encode(e.scratch, v)
	body := append(make([]byte, 0, len(e.scratch)), e.scratch...)
	putEncoder(e)
	return body
}

// Reset begins to decode one value without reflection. Decoded slices point into b, which must not
// change.
func (d *Decoder) Reset(b []byte) {
	d.b, d.budget, d.share, d.err = b, budgetOf(len(b)), true, nil
}

// Finish fails with [ErrBody] unless the bytes given to Reset were exactly one valid value.
func (d *Decoder) Finish() error {
	if len(d.b) != 0 {
		d.fail(errTail)
	}
	if d.err != nil {
		return fmt.Errorf("%w: %w", ErrBody, d.err)
	}
	return nil
}

func (d *Decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
	d.b = nil
}

// Struct begins a struct and returns the number of its fields. An older sender may send fewer than
// the type has, a newer one more.
func (d *Decoder) Struct() (fields int) {
	if len(d.b) > 0 && d.b[0]&0xf0 == 0x90 { // the most frequent form
		n := int(d.b[0] & 0x0f)
		d.b = d.b[1:]
		if n > len(d.b) {
			d.fail(errCut)
			return 0
		}
		return n
	}
	c, n, err := d.head()
	switch {
	case err != nil:
		d.fail(err)
	case c != classArray:
		d.fail(errType)
	default:
		return n
	}
	return 0
}

// End skips the fields of a struct beyond the known ones.
func (d *Decoder) End(fields, known int) {
	for ; fields > known && d.err == nil; fields-- {
		if err := d.opaque(maxDepth); err != nil {
			d.fail(err)
		}
	}
}

// DecodeList decodes a list. It reuses room if it is large enough.
func DecodeList[T any](d *Decoder, room []T, elem func(*Decoder, *T)) []T {
	n, ok := d.list(int(unsafe.Sizeof(*new(T))))
	if !ok {
		return nil
	}
	list := room[:0]
	if n > cap(room) || room == nil {
		list = make([]T, 0, n)
	}
	list = list[:n]
	clear(list)
	for i := range list {
		elem(d, &list[i])
	}
	return list
}

// list begins a list and returns the number of its elements. elemBytes is the size of an element in
// memory. ok is false if the list is nil, and after an error.
func (d *Decoder) list(elemBytes int) (n int, ok bool) {
	if d.null() {
		return 0, false
	}
	n = d.Struct() // a list begins like a struct
	if err := d.spend(n * elemBytes); err != nil {
		d.fail(err)
	}
	return n, d.err == nil
}

// null skips the next value if it is nil, and reports whether it did.
func (d *Decoder) null() bool {
	if len(d.b) == 0 || d.b[0] != 0xc0 {
		return false
	}
	d.b = d.b[1:]
	return true
}

// Bytes decodes a byte slice.
func (d *Decoder) Bytes() []byte {
	if b := d.b; len(b) > 1 && b[0] == 0xc4 && int(b[1]) <= len(b)-2 { // the most frequent form of keys and values
		n := 2 + int(b[1])
		d.b = b[n:]
		return d.hold(b[2:n:n])
	}
	if d.null() {
		return nil
	}
	c, n, err := d.head()
	switch {
	case err != nil:
		d.fail(err)
		return nil
	case c != classBytes:
		d.fail(errType)
		return nil
	}
	b := d.b[:n:n]
	d.b = d.b[n:]
	return d.hold(b)
}

// hold returns a part of the body, or a copy if the body may change.
func (d *Decoder) hold(b []byte) []byte {
	if d.share {
		return b
	}
	return append(make([]byte, 0, len(b)), b...)
}

// Fixed decodes an array of bytes, whose length must be len(into).
func (d *Decoder) Fixed(into []byte) {
	c, n, err := d.head()
	switch {
	case err != nil:
		d.fail(err)
	case c != classBytes || n != len(into):
		d.fail(errType)
	default:
		copy(into, d.b)
		d.b = d.b[n:]
	}
}

// DecodeElem decodes a byte slice as an element of a list, see [AppendElem].
func DecodeElem(d *Decoder, b *[]byte) { *b = d.Bytes() }

// Bool decodes a bool.
func (d *Decoder) Bool() bool {
	if len(d.b) > 0 {
		switch d.b[0] {
		case 0xc2, 0xc3:
			v := d.b[0] == 0xc3
			d.b = d.b[1:]
			return v
		}
	}
	d.fail(errType)
	return false
}

// Uint decodes an integer that an unsigned type of this many bits can hold.
func (d *Decoder) Uint(bits int) uint64 {
	if len(d.b) > 0 && d.b[0] < 0x80 {
		u := uint64(d.b[0])
		d.b = d.b[1:]
		return u
	}
	u, negative := d.integer()
	if negative || bits < 64 && u>>bits != 0 {
		d.fail(errRange)
		return 0
	}
	return u
}

// Int decodes an integer of 64 bits. Like the library, it accepts unsigned ones and converts them.
func (d *Decoder) Int() int64 {
	u, _ := d.integer()
	return int64(u)
}

// integer decodes an integer of any form. A negative one is returned in two's complement.
func (d *Decoder) integer() (u uint64, negative bool) {
	switch b, be := d.b, binary.BigEndian; {
	case len(b) == 0:
		d.fail(errCut)
	case b[0] < 0x80:
		return d.unsigned(uint64(b[0]), 1)
	case b[0] >= 0xe0:
		return d.signed(int64(int8(b[0])), 1)
	case b[0] < 0xcc || b[0] > 0xd3:
		d.fail(errType)
	case len(b) <= 1<<(b[0]&3):
		d.fail(errCut)
	case b[0] == 0xcf:
		return d.unsigned(be.Uint64(b[1:]), 9)
	case b[0] == 0xd3:
		return d.signed(int64(be.Uint64(b[1:])), 9)
	case b[0] == 0xce:
		return d.unsigned(uint64(be.Uint32(b[1:])), 5)
	case b[0] == 0xd2:
		return d.signed(int64(int32(be.Uint32(b[1:]))), 5)
	case b[0] == 0xcd:
		return d.unsigned(uint64(be.Uint16(b[1:])), 3)
	case b[0] == 0xd1:
		return d.signed(int64(int16(be.Uint16(b[1:]))), 3)
	case b[0] == 0xcc:
		return d.unsigned(uint64(b[1]), 2)
	default:
		return d.signed(int64(int8(b[1])), 2)
	}
	return 0, false
}

// unsigned skips the bytes of an integer, and returns it as integer does.
func (d *Decoder) unsigned(u uint64, bytes int) (_ uint64, negative bool) {
	d.b = d.b[bytes:]
	return u, false
}

// signed is like unsigned.
func (d *Decoder) signed(i int64, bytes int) (_ uint64, negative bool) {
	d.b = d.b[bytes:]
	return uint64(i), i < 0
}

// DecodeHead decodes the beginning of a body, and ignores the rest. It reports whether decode has
// met no error.
func DecodeHead(b []byte, decode func(*Decoder)) bool {
	d := getDecoder()
	*d = Decoder{reader: reader{b: b, budget: budgetOf(len(b))}}
	decode(d)
	ok := d.err == nil
	putDecoder(d)
	return ok
}
