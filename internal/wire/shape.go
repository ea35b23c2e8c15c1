package wire

import (
	"encoding"
	"reflect"
	"strings"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// A shape describes the valid encodings of one Go type. Bytes are checked against it before the
// library decodes them, for two reasons. The library trusts lengths before it compares them with
// the bytes that follow, and it accepts several encodings of a value, such as a map for a struct.
type shape struct {
	form   form
	length int      // formFixed: the exact number of bytes
	size   int      // size of the Go value, for the memory budget
	fields []*shape // formStruct
	elem   *shape   // formList
}

type form uint8

const (
	formOpaque form = iota // a type that encodes itself, a map or a pointer: only lengths are checked
	formBool
	formInt
	formFloat
	formString
	formBytes  // bin, or nil
	formFixed  // bin of one length
	formList   // array, or nil
	formStruct // array; fields may be missing at the end, or unknown ones may follow
)

// shapes caches a *shape per reflect.Type. Shapes do not change.
var shapes sync.Map

// shapeOf returns the shape of the value that v points to.
func shapeOf(v any) *shape {
	t := reflect.TypeOf(v)
	if s, ok := shapes.Load(t); ok {
		return s.(*shape)
	}
	if t == nil || t.Kind() != reflect.Pointer {
		panic("wire: decoding needs a pointer") // a bug of the caller
	}
	s, _ := shapes.LoadOrStore(t, newShape(t.Elem(), maxDepth))
	return s.(*shape)
}

func newShape(t reflect.Type, depth int) *shape {
	s := &shape{size: int(t.Size())}
	if depth == 0 || encodesItself(t) {
		return s // recursive types are opaque beyond maxDepth
	}
	switch t.Kind() {
	case reflect.Bool:
		s.form = formBool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		s.form = formInt
	case reflect.Float32, reflect.Float64:
		s.form = formFloat
	case reflect.String:
		s.form = formString
	case reflect.Array:
		if t.Elem() == byteType {
			s.form, s.length = formFixed, t.Len()
		}
	case reflect.Slice:
		if t.Elem() == byteType {
			s.form = formBytes
		} else {
			s.form, s.elem = formList, newShape(t.Elem(), depth-1)
		}
	case reflect.Struct:
		if fields, plain := plainFields(t, depth-1); plain {
			s.form, s.fields = formStruct, fields
		}
	}
	return s
}

// plainFields returns the shapes of a struct's exported fields. plain is false if the library has
// special rules for the struct: embedded structs, and tags other than a name for JSON.
func plainFields(t reflect.Type, depth int) (fields []*shape, plain bool) {
	for f := range t.Fields() {
		tag, tagged := f.Tag.Lookup("codec")
		if tag == "-" { // it is not encoded
			continue
		}
		name := f.Tag.Get("json")
		if f.Anonymous || tagged || name == "-" || strings.Contains(name, ",") || f.Name == "_struct" {
			return nil, false
		}
		if f.IsExported() {
			fields = append(fields, newShape(f.Type, depth))
		}
	}
	return fields, true
}

var byteType = reflect.TypeFor[byte]()

// encodesItself reports whether the type has its own encoding.
func encodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()) ||
		p.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) ||
		p.Implements(reflect.TypeFor[codec.Selfer]()) ||
		p.Implements(reflect.TypeFor[codec.MissingFielder]()) ||
		p.Implements(reflect.TypeFor[codec.MapBySlice]())
}
