package codec

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// The tests of package wire compare the codecs of all bodies with the library. These tests cover
// other versions of nested structs, which random changes of bytes rarely produce.

type inner struct {
	Small uint8
	Key   []byte
}

func (i *inner) fields(c Coder) []byte {
	c.Struct(2)
	Uint(&c, &i.Small)
	c.Bytes(&i.Key)
	return c.End()
}

type outer struct {
	First inner
	List  []inner
	Last  int64
}

func (o *outer) fields(c Coder) []byte {
	c.Struct(3)
	c.Nested(o.First.fields)
	List(&c, &o.List, (*inner).fields)
	Int(&c, &o.Last)
	return c.End()
}

// decode decodes the library's encoding of sent. A list in it has the same bytes as a struct.
func decode(sent []any, into *outer) error {
	var d wire.Decoder
	d.Reset(wire.AppendValue(nil, &sent))
	into.fields(From(&d))
	return d.Finish()
}

func TestOtherVersionsOfAStruct(t *testing.T) {
	type s = []any
	key := []byte("k")
	for name, c := range map[string]struct {
		sent s
		want outer
	}{
		"no fields":     {s{}, outer{Last: 9}},
		"fewer outside": {s{s{1, key}}, outer{inner{1, key}, nil, 9}},
		"fewer inside":  {s{s{1}, s{s{}, s{2}}, -3}, outer{inner{Small: 1}, []inner{{}, {Small: 2}}, -3}},
		"more outside":  {s{s{1, key}, nil, -3, "new", s{4}}, outer{inner{1, key}, nil, -3}},
		"more inside":   {s{s{1, key, 4}, s{s{2, key, s{4}, 5}, s{3}}, -3}, outer{inner{1, key}, []inner{{2, key}, {Small: 3}}, -3}},
	} {
		got := outer{Last: 9}
		if err := decode(c.sent, &got); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v, want %+v", name, got, err, c.want)
		}
	}
}

func TestANumberMustFitIntoItsField(t *testing.T) {
	if err := decode([]any{[]any{255}}, new(outer)); err != nil {
		t.Error(err)
	}
	if err := decode([]any{[]any{256}}, new(outer)); !errors.Is(err, wire.ErrBody) {
		t.Errorf("256 in a byte: %v", err)
	}
}

func TestCodingIntoRoomAllocatesNothing(t *testing.T) {
	v := &outer{inner{200, []byte("k")}, []inner{{}, {1, []byte{}}}, -1 << 40}
	var b []byte
	var d wire.Decoder
	var back outer
	n := testing.AllocsPerRun(10, func() {
		b = v.fields(To(b[:0]))
		d.Reset(b)
		back.fields(From(&d))
	})
	if err := d.Finish(); n != 0 || err != nil || !reflect.DeepEqual(&back, v) || !bytes.Equal(b, wire.AppendValue(nil, v)) {
		t.Errorf("%v allocations; %x is decoded as %+v, %v", n, b, back, err)
	}
}
