package wire

import (
	"encoding/binary"
	"errors"
	"math"
)

// A body is rejected if decoding it could take more than budgetFactor bytes of memory for each of
// its own, plus budgetBase. Everything that [AppendValue] writes stays below: the worst case is a
// nil byte slice, which takes 24 bytes in memory and one here. Lists of structs without their
// fields would exceed the budget. For the bytes beyond the size of a datagram the factor is
// largeFactor. Such bodies are large because of their keys and values, and a pair with an empty
// value takes eight times its bytes.
const (
	budgetFactor = 32
	budgetBase   = 1024
	largeFactor  = 8
)

// budgetOf returns the memory that decoding n bytes may take.
func budgetOf(n int) int {
	small := min(n, MaxBody)
	return budgetBase + budgetFactor*small + largeFactor*(n-small)
}

// Reasons for [ErrBody].
var (
	errCut    = errors.New("truncated, or a length exceeds the rest of the body")
	errType   = errors.New("wrong type")
	errDeep   = errors.New("nested too deep")
	errCostly = errors.New("decoding would take too much memory")
	errTail   = errors.New("bytes after the value")
	errRange  = errors.New("number out of range")
)

// class is the type family of a MessagePack value.
type class uint8

const (
	classNil class = iota
	classBool
	classInt
	classFloat
	classString
	classBytes
	classArray
	classMap
)

// check returns an error unless b is exactly one value of the shape.
func (s *shape) check(b []byte) error {
	r := reader{b: b, budget: budgetOf(len(b))}
	if err := r.value(s); err != nil {
		return err
	}
	if len(r.b) != 0 {
		return errTail
	}
	return nil
}

// reader parses an encoded value without decoding it.
type reader struct {
	b      []byte // the unread bytes
	budget int    // bytes of memory that decoding may still take
}

// value reads one value of the shape.
func (r *reader) value(s *shape) error {
	if s.form == formOpaque {
		return r.opaque(maxDepth)
	}
	c, n, err := r.head()
	if err != nil {
		return err
	}
	switch {
	case s.form == formStruct && c == classArray:
		return r.structure(s, n)
	case s.form == formList && c == classArray:
		return r.list(s.elem, n)
	case !s.holds(c, n):
		return errType
	}
	return r.skip(c, n)
}

// holds reports whether a shape without parts allows a value of class c and length n.
func (s *shape) holds(c class, n int) bool {
	switch s.form {
	case formBool:
		return c == classBool
	case formInt:
		return c == classInt
	case formFloat:
		return c == classFloat
	case formString:
		return c == classString
	case formBytes:
		return c == classBytes || c == classNil
	case formFixed:
		return c == classBytes && n == s.length
	case formList:
		return c == classNil
	}
	return false
}

// structure reads the n fields of a struct. An older sender may send fewer than are known, a newer
// one more.
func (r *reader) structure(s *shape, n int) error {
	for i := range n {
		var err error
		if i < len(s.fields) {
			err = r.value(s.fields[i])
		} else {
			err = r.opaque(maxDepth)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) list(elem *shape, n int) error {
	if err := r.spend(n * elem.size); err != nil {
		return err
	}
	for range n {
		if err := r.value(elem); err != nil {
			return err
		}
	}
	return nil
}

// opaque reads one value of any type. It checks lengths, but not the memory budget.
func (r *reader) opaque(depth int) error {
	c, n, err := r.head()
	if err != nil {
		return err
	}
	if c != classArray && c != classMap {
		return r.skip(c, n)
	}
	if depth == 0 {
		return errDeep
	}
	for range n {
		if err := r.opaque(depth - 1); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) spend(n int) error {
	if r.budget -= n; r.budget < 0 {
		return errCostly
	}
	return nil
}

// skip skips the bytes of a string. Other values without parts were read by head.
func (r *reader) skip(c class, n int) error {
	if c == classString || c == classBytes {
		r.b = r.b[n:]
	}
	return nil
}

// head reads the descriptor of a value, and the whole value if it is a scalar. n is the length of a
// string, the number of elements of an array, or the number of keys and values of a map. At least n
// bytes are left.
func (r *reader) head() (c class, n int, err error) {
	if len(r.b) == 0 {
		return 0, 0, errCut
	}
	d := r.b[0]
	r.b = r.b[1:]
	c, n, width := describe(d)
	switch {
	case width < 0:
		return 0, 0, errType
	case width > len(r.b):
		return 0, 0, errCut
	case c >= classString && width > 0:
		n = bigEndian(r.b[:width])
	}
	r.b = r.b[width:]
	if c == classMap {
		n *= 2
	}
	if n > len(r.b) { // every element takes at least one byte
		return 0, 0, errCut
	}
	return c, n, nil
}

// describe decodes a descriptor byte. It returns the class, the length if the byte contains it, and
// the number of bytes of length or scalar that follow. A width of -1 means that the descriptor is
// not allowed.
func describe(d byte) (c class, n, width int) {
	switch {
	case d < 0x80 || d >= 0xe0:
		return classInt, 0, 0
	case d < 0x90:
		return classMap, int(d & 0x0f), 0
	case d < 0xa0:
		return classArray, int(d & 0x0f), 0
	case d < 0xc0:
		return classString, int(d & 0x1f), 0
	}
	k := descriptors[d-0xc0]
	return k.class, 0, int(k.width)
}

// descriptors describes the bytes from 0xc0 to 0xdf. Extension types are not allowed.
var descriptors = [32]struct {
	class class
	width int8
}{
	0x00: {classNil, 0}, 0x01: {width: -1}, 0x02: {classBool, 0}, 0x03: {classBool, 0},
	0x04: {classBytes, 1}, 0x05: {classBytes, 2}, 0x06: {classBytes, 4},
	0x07: {width: -1}, 0x08: {width: -1}, 0x09: {width: -1},
	0x0a: {classFloat, 4}, 0x0b: {classFloat, 8},
	0x0c: {classInt, 1}, 0x0d: {classInt, 2}, 0x0e: {classInt, 4}, 0x0f: {classInt, 8},
	0x10: {classInt, 1}, 0x11: {classInt, 2}, 0x12: {classInt, 4}, 0x13: {classInt, 8},
	0x14: {width: -1}, 0x15: {width: -1}, 0x16: {width: -1}, 0x17: {width: -1}, 0x18: {width: -1},
	0x19: {classString, 1}, 0x1a: {classString, 2}, 0x1b: {classString, 4},
	0x1c: {classArray, 2}, 0x1d: {classArray, 4}, 0x1e: {classMap, 2}, 0x1f: {classMap, 4},
}

// bigEndian reads a length of 1, 2 or 4 bytes, limited to what an int can hold on every platform.
func bigEndian(b []byte) int {
	switch len(b) {
	case 1:
		return int(b[0])
	case 2:
		return int(binary.BigEndian.Uint16(b))
	}
	return int(min(binary.BigEndian.Uint32(b), math.MaxInt32))
}
