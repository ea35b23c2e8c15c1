package wire

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

const (
	// maxDepth bounds the nesting of unknown fields.
	maxDepth = 16
	// libraryDepth is the limit of the MessagePack library, which counts from the whole body. It is
	// so high that [shape.check] and [Decoder] always fail first, and accept the same bytes.
	libraryDepth = 4 * maxDepth
	// maxInitLen disables the library's protection against wrong lengths, which makes it grow long
	// values in small steps at quadratic cost. [shape.check] has already compared every length with
	// the bytes that follow.
	maxInitLen = 1 << 30
)

// ErrBody is returned for a body that is not valid for its kind.
var ErrBody = errors.New("wire: malformed body")

// handle encodes structs as arrays, which is shorter, and allows new fields at the end.
var handle = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.StructToArray = true
	h.WriteExt = true // writes []byte as bin, not as str
	h.MaxDepth = libraryDepth
	h.MaxInitLen = maxInitLen
	return h
}()

// Codec encodes and decodes the bodies of one kind. [Define] and [DefineFunc] make it.
type Codec[T any] struct {
	kind Kind
	tail int // see DefineWithTail
	// encode and decode are set by DefineFunc.
	encode func([]byte, *T) []byte
	decode func(*Decoder, *T)
}

// codecs has the [Codec] of each defined kind.
var codecs = map[Kind]interface{ decodeNew([]byte) (any, error) }{}

// Define defines T as the body of a kind, and encodes it by reflection. It is called once per kind,
// from a package variable, and panics at a second definition.
func Define[T any](kind Kind) Codec[T] { return Codec[T]{kind: kind}.register() }

// DefineWithTail is [Define] for a struct whose last n fields, integers or booleans, are left out
// as far as they are zero. So a value that does not use them has the bytes of older senders.
func DefineWithTail[T any](kind Kind, n int) Codec[T] {
	return Codec[T]{kind: kind, tail: n}.register()
}

func (c Codec[T]) register() Codec[T] {
	if _, dup := codecs[c.kind]; dup {
		panic(fmt.Sprintf("wire: the body of %v is defined twice", c.kind))
	}
	codecs[c.kind] = c
	return c
}

func (c Codec[T]) decodeNew(b []byte) (any, error) {
	v := new(T)
	return v, c.Decode(b, v)
}

// Append appends the encoding of v to dst.
func (c Codec[T]) Append(dst []byte, v *T) []byte {
	switch {
	case c.encode == nil:
		return c.cutTail(AppendValue(dst, v), len(dst), v)
	case dst == nil:
		return c.encodeAlone(v)
	}
	return c.encode(dst, v)
}

// cutTail removes the unused tail from b, in which v begins at start. A zero takes one byte, and so
// does the number of a struct's fields.
func (c Codec[T]) cutTail(b []byte, start int, v *T) []byte {
	for i := 1; i <= c.tail; i++ {
		if s := reflect.ValueOf(v).Elem(); !s.Field(s.NumField() - i).IsZero() {
			break
		}
		b[start]--
		b = b[:len(b)-1]
	}
	return b
}

// Decode decodes b into v. It fails with [ErrBody] unless b is exactly one value of the type. v
// does not alias b afterwards.
func (c Codec[T]) Decode(b []byte, v *T) error {
	if c.decode != nil {
		return c.decodeFunc(b, v, false)
	}
	if err := DecodeValue(b, v); err != nil {
		return fmt.Errorf("%v: %w", c.kind, err)
	}
	return nil
}

// DecodeShared is like Decode, but byte slices in v point into b, which must not change. It works
// only for kinds defined with DefineFunc.
func (c Codec[T]) DecodeShared(b []byte, v *T) error { return c.decodeFunc(b, v, true) }

// DefinedKinds returns the kinds whose bodies the program has defined, in ascending order.
func DefinedKinds() []Kind { return slices.Sorted(maps.Keys(codecs)) }

// DecodeBody decodes a body of any defined kind and returns a pointer to the new value.
func DecodeBody(kind Kind, b []byte) (any, error) {
	c, ok := codecs[kind]
	if !ok {
		return nil, fmt.Errorf("%w: %v has no body", ErrBody, kind)
	}
	return c.decodeNew(b)
}

// AppendValue appends the MessagePack encoding of v to dst. It is for values inside bodies, such as
// the commands of a batch. v must be a pointer to a struct of plain fields.
func AppendValue(dst []byte, v any) []byte {
	e := getEncoder()
	e.ResetBytes(&e.scratch)
	if err := e.Encode(v); err != nil {
		panic(fmt.Sprintf("wire: %T cannot be encoded: %v", v, err)) // a bug: all types are defined in this module
	}
	// The library cannot append to dst, so the bytes are copied.
	dst = append(dst, e.scratch...)
	putEncoder(e)
	return dst
}

// DecodeValue decodes the single value in b into v, a pointer to a zero value. It fails with
// [ErrBody]. It allocates at most a small multiple of len(b), whatever lengths b claims.
func DecodeValue(b []byte, v any) error {
	if err := shapeOf(v).check(b); err != nil {
		return fmt.Errorf("%w: %w", ErrBody, err)
	}
	d := codec.NewDecoderBytes(b, handle)
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("%w: %w", ErrBody, err)
	}
	if n := d.NumBytesRead(); n != len(b) {
		return fmt.Errorf("%w: %d bytes after the value", ErrBody, len(b)-n)
	}
	return nil
}
