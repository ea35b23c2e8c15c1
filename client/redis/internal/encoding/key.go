package encoding

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// The SDK's limits for stored keys and values.
const (
	MaxKeyBytes   = 4096
	MaxValueBytes = 1 << 20
)

// A reserved key consists of byte 0, a kind, the length of its hash tag in 2 bytes, the tag, and
// the rest. These are the prefixes of the kinds.
const (
	// Owners begins the owner keys. Each names the root of one collection, for the clean-up.
	Owners = "\x00c"
	// Escaped begins the Redis keys that are empty or begin with byte 0. They come directly before
	// all other Redis keys, so that one scan finds both.
	Escaped  = "\x00\xff"
	elements = "\x00e"

	headBytes = 4
)

// Reserved returns the reserved key of a kind that ends with its hash tag. The kinds 'c', 'e' and
// 0xff belong to this package.
func Reserved(kind byte, tag string) string {
	return string([]byte{0, kind, byte(len(tag) >> 8), byte(len(tag))}) + tag
}

// Key returns the stored form of a Redis key. Every key from a client must pass through it, or the
// client could write the elements of collections.
func Key(name []byte) string {
	if len(name) > 0 && name[0] != 0 {
		return string(name)
	}
	return Reserved(Escaped[1], string(name))
}

// Name is the inverse of [Key]. It reports false for reserved keys that are no Redis keys.
func Name(key string) (name string, ok bool) {
	switch {
	case key != "" && key[0] != 0:
		return key, true
	case len(key) >= headBytes && strings.HasPrefix(key, Escaped):
		return key[headBytes:], true
	}
	return "", false
}

// ID identifies a collection for as long as it exists, also when it is renamed.
type ID struct {
	// Tag is the hash tag of the key at which the collection was created.
	Tag string
	// Generation is random. It keeps the elements of earlier collections at the key apart.
	Generation uint64
}

// NewID returns the ID for a new collection at a stored key. Its elements share the key's shard.
func NewID(key string) ID {
	id := ID{Tag: key, Generation: rand.Uint64()}
	if key[0] == 0 {
		id.Tag = key[headBytes:]
	} else if _, rest, ok := strings.Cut(key, "{"); ok {
		if tag, _, ok := strings.Cut(rest, "}"); ok && tag != "" {
			id.Tag = tag
		}
	}
	return id
}

// Owner returns the owner key. Its value is the key of the root.
func (id ID) Owner() string { return Reserved(Owners[1], id.Tag) + bigEndian(id.Generation) }

// ParseOwner is the inverse of [ID.Owner].
func ParseOwner(key string) (id ID, ok bool) {
	end := len(key) - 8
	if end < headBytes {
		return ID{}, false
	}
	id = ID{Tag: key[headBytes:end], Generation: binary.BigEndian.Uint64([]byte(key[end:]))}
	return id, id.Owner() == key
}

// Elements returns the prefix of all element keys of a collection.
func (id ID) Elements() string { return Reserved(elements[1], id.Tag) + bigEndian(id.Generation) }

// What follows the prefix of an element key begins with one of these.
const (
	ByName  = "n"
	ByScore = "s"
	ByIndex = "i"
)

// NameHash returns the number by which fields and members are ordered. This order spreads them
// evenly, so a number can serve as a cursor, and a random number finds a random element.
func NameHash(name string) uint32 { return uint32(xxhash.Sum64String(name) >> 32) }

// AtHash returns the lowest suffix of the elements with a [NameHash].
func AtHash(hash uint32) string { return ByName + bigEndian(uint64(hash))[4:] }

// AtName returns the suffix of the key of a field or member.
func AtName(name string) string { return AtHash(NameHash(name)) + name }

// ParseName is the inverse of [AtName].
func ParseName(suffix string) string { return suffix[min(len(suffix), len(ByName)+4):] }

// AtIndex returns the suffix of the key of a list's element.
func AtIndex(index int64) string { return ByIndex + bigEndian(uint64(index)^sign) }

// AtScore returns the suffix of the second key of a sorted set's member.
func AtScore(score float64, name string) string { return ByScore + bigEndian(ordered(score)) + name }

// AfterScore returns the lowest suffix above those of all members with a score.
func AfterScore(score float64) string { return ByScore + bigEndian(ordered(score)+1) }

// ParseScore is the inverse of [AtScore].
func ParseScore(suffix string) (score float64, name string) {
	end := min(len(suffix), len(ByScore)+8)
	return DecodeScore([]byte(suffix[len(ByScore):end])), suffix[end:]
}

// EncodeScore returns the value of a sorted set's member.
func EncodeScore(score float64) []byte { return []byte(bigEndian(ordered(score))) }

// DecodeScore is the inverse of [EncodeScore].
func DecodeScore(value []byte) float64 {
	var b [8]byte
	copy(b[:], value)
	bits := binary.BigEndian.Uint64(b[:])
	if bits&sign == 0 {
		return math.Float64frombits(^bits)
	}
	return math.Float64frombits(bits ^ sign)
}

const sign = 1 << 63

// ordered maps scores to integers in the same order. Both zeros become the same integer.
func ordered(score float64) uint64 {
	if score < 0 {
		return ^math.Float64bits(score)
	}
	return math.Float64bits(score) | sign
}

func bigEndian(n uint64) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], n)
	return string(b[:])
}
