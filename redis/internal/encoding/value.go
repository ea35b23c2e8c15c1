// Package encoding maps the keys and values of Redis to those of anode.
//
// A string is stored as it is, so that programs with the SDK see the same data. A collection is a
// root at its key, and a reserved key for each element.
//
// # Stored format
//
// The root of a hash, set, list or sorted set has 00 FF 41, a letter for the type, a random
// generation, the number of elements, a list's first index or a lower bound of a sorted set's
// scores, and a hash tag. The three numbers have 8 bytes each, big-endian. A string that begins
// with 00 FF 41 is escaped. long.go and index.go say when a root has the letter of another type.
//
// The root of a stream has the letter x, twelve numbers, the hash tag, and the XXH64 of all that.
// The numbers are the generation, the length, an epoch, three IDs of two numbers each (the oldest,
// the last, the highest deleted), the entries ever added, the groups, and the step of a trim with
// ~.
//
// Below, P stands for 00 'e' len tag generation, and hash for 32 bits of the name's XXH64.
//
//	key                              what                         value
//	P 'n' hash name                  field or member              its value or score, if any
//	P 's' score member               member, by score
//	P 'w' sha256                     long name (level 13)         the name
//	P 't' id                         node of an index of ranks    bounds, counts, nodes of its parts
//	P 'u' number                     entry of the index's log     added and removed members
//	P 'x'                            hidden ranges                their bounds and epochs
//	P 'i' index                      element of a list            its value
//	P 'e' epoch ID                   entry of a stream            see EncodeEntry
//	P 'g' name                       consumer group               a random number, position, counts
//	P 'p' number 'c' name            consumer                     when last seen, pending entries
//	P 'p' number 'i' ID              pending entry                see Delivery
//	P 'p' number 'o' len name ID     the same, by consumer        the same
//	00 'c' len tag generation        owner key                    the key of the root
//	00 'd' len tag generation        the same (level 10)          the same
//	owner key, len start end         dead range, see ID.Dead
//	00 FF len key                    escaped key of database 0    a string or a root
//	00 E0+db len tag key             key of database 1 to 15      a string or a root
//	00 'l' len "scripts" sha1        loaded script                its source
//	00 'l' len tag serial            cursor of SCAN               the next key
//
// len is the length of the hash tag, in two bytes, so any key can be the tag of another. A cursor's
// tag is "cursors " and the server's number; that and the serial are in hexadecimal digits. In
// databases 1 to 15 the key is left out if it is the tag. The len of a consumer's name has four
// bytes, and that of a dead range's start one.
//
// The tag must come first, so databases 1 to 15 are not ordered by name. Ordinary keys with a
// prefix would be, but they would belong to database 0, too. Servers from before feature level 10
// see only database 0.
package encoding

import (
	"encoding/binary"
	"math"
	"slices"
)

// magic begins every root and every escaped string. The letter of a [Type] follows it.
const magic = "\x00\xffA"

// Magic returns the beginning of all values that are not stored as plain strings.
func Magic() []byte { return []byte(magic) }

// Type is the type of a value.
type Type byte

// The types. None is that of a key that does not exist.
const (
	None      Type = 0
	String    Type = 'v'
	Hash      Type = 'h'
	Set       Type = 's'
	List      Type = 'l'
	SortedSet Type = 'z'
	Stream    Type = 'x'
)

var typeNames = map[Type]string{None: "none", String: "string", Hash: "hash", Set: "set", List: "list", SortedSet: "zset", Stream: "stream"}

// String returns the name that the command TYPE uses.
func (t Type) String() string { return typeNames[t] }

func hasMagic(b []byte) bool { return len(b) > len(magic) && string(b[:len(magic)]) == magic }

// TypeOf returns the type of a stored value. Every value that is no root is a string.
func TypeOf(stored []byte) Type {
	if len(stored) >= rootBytes && hasMagic(stored) {
		switch t := Type(stored[len(magic)]); t {
		case Hash, Set, List, SortedSet:
			// A collection has at least one element.
			if count := binary.BigEndian.Uint64(stored[len(magic)+1+8:]); 0 < count && count < 1<<48 {
				if i := count & stubsMask >> stubsShift; t == lettersWithStubs[i] {
					return typesWithStubs[i]
				}
				if t == Hash && count&indexBit != 0 {
					return SortedSet
				}
				return t
			}
		case Stream:
			if isStream(stored) {
				return t
			}
		}
	}
	return String
}

// EncodeString returns the stored form of a string. That is s itself, unless it begins like a root.
func EncodeString(s []byte) []byte {
	if !hasMagic(s) {
		return s
	}
	return append(append([]byte(magic), byte(String)), s...)
}

// DecodeString returns the string in a stored value. It reports false for a root.
func DecodeString(stored []byte) (s []byte, ok bool) {
	switch {
	case TypeOf(stored) != String:
		return nil, false
	case hasMagic(stored) && Type(stored[len(magic)]) == String:
		return stored[len(magic)+1:], true
	}
	return stored, true
}

// Root is the value at the key of a collection.
type Root struct {
	Type Type
	ID
	// Count is the number of elements. First is the index of the first element of a list. A sorted
	// set keeps [Root.Lowest] there.
	Count, First int64
	// Stream is nil for the other types.
	Stream *StreamRoot
	Index  Index // of a sorted set
	// Stubs means that some names may be stubs, see [Root.Abridge].
	Stubs bool
}

// Lowest returns a score that no member of a sorted set is below.
func (r *Root) Lowest() float64 { return math.Float64frombits(uint64(r.First)) }

// SetLowest sets what [Root.Lowest] returns.
func (r *Root) SetLowest(score float64) { r.First = int64(math.Float64bits(score)) }

// rootBytes is the size of a root without its hash tag.
const rootBytes = len(magic) + 1 + 3*8

// Encode returns the stored form of a root.
func (r *Root) Encode() []byte {
	if r.Type == Stream {
		return r.encodeStream()
	}
	b := append(make([]byte, 0, rootBytes+len(r.Tag)), magic...)
	t, count := r.Type, uint64(r.Count)
	if r.Index.Exists {
		t, count = Hash, r.Index.pack(r.Count)
	}
	if r.Stubs {
		i := slices.Index(typesWithStubs, r.Type)
		t, count = lettersWithStubs[i], count|uint64(i)<<stubsShift
	}
	b = append(b, byte(t))
	b = appendWords(b, r.Generation, count, uint64(r.First))
	return append(b, r.Tag...)
}

// DecodeRoot returns the root in a stored value. It reports false for a string.
func DecodeRoot(stored []byte) (r Root, ok bool) {
	t := TypeOf(stored)
	if t == String {
		return Root{}, false
	}
	if t == Stream {
		return decodeStream(stored), true
	}
	b := stored[len(magic)+1:]
	r = Root{
		Type:  t,
		ID:    ID{Tag: string(stored[rootBytes:]), Generation: binary.BigEndian.Uint64(b)},
		Count: int64(binary.BigEndian.Uint64(b[8:])),
		First: int64(binary.BigEndian.Uint64(b[16:])),
	}
	letter := Type(stored[len(magic)])
	if r.Stubs = letter == lettersWithStubs[r.Count&stubsMask>>stubsShift]; r.Stubs {
		r.Count &^= stubsMask
	}
	if t == SortedSet && letter != SortedSet && r.Count&indexBit != 0 {
		r.Index, r.Count = unpackIndex(r.Count)
	}
	return r, true
}
