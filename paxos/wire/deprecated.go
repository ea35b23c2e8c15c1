package wire

// AlsoKeys is an earlier name.
//
// Deprecated: Use [AcceptOnlyKeys].
type AlsoKeys = AcceptOnlyKeys

// Earlier names of constants.
//
// Deprecated: Use the names on the right.
const (
	KindImage   = KindSnapshot
	KindInquire = KindInquiry
	KindProbe   = KindReadIndexProbe
	KindSign    = KindReadIndexReply
)

// DefineHand is an earlier name.
//
// Deprecated: Use [DefineFunc].
func DefineHand[T any](kind Kind, encode func([]byte, *T) []byte, decode func(*Decoder, *T)) Codec[T] {
	return DefineFunc(kind, encode, decode)
}

// Kind returns the kind of the bodies that c encodes.
//
// Deprecated: Use the constant of the kind.
func (c Codec[T]) Kind() Kind { return c.kind }
