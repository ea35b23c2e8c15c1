package wire

import "slices"

// anyCodec is a Codec of any type.
type anyCodec interface {
	byHand() bool
	encodeAny(v any) []byte
	decodeHand(b []byte, share bool) (any, error)
	decodeReference(b []byte) (any, error)
}

func (c Codec[T]) byHand() bool { return c.decode != nil }

func (c Codec[T]) encodeAny(v any) []byte { return c.Append(nil, v.(*T)) }

func (c Codec[T]) decodeHand(b []byte, share bool) (any, error) {
	v := new(T)
	return v, c.decodeFunc(b, v, share)
}

func (Codec[T]) decodeReference(b []byte) (any, error) {
	v := new(T)
	return v, DecodeValue(b, v)
}

func codecOf(kind Kind) anyCodec { return codecs[kind].(anyCodec) }

// HandKinds returns the kinds whose codecs use no reflection.
func HandKinds() []Kind {
	return slices.DeleteFunc(DefinedKinds(), func(k Kind) bool { return !codecOf(k).byHand() })
}

// EncodeHand and DecodeHand use the codec without reflection.
func EncodeHand(kind Kind, v any) []byte { return codecOf(kind).encodeAny(v) }

func DecodeHand(kind Kind, b []byte, share bool) (any, error) {
	return codecOf(kind).decodeHand(b, share)
}

func DecodeReference(kind Kind, b []byte) (any, error) { return codecOf(kind).decodeReference(b) }
