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
	MaxValueBytes = 8 << 20
)

// A reserved key consists of byte 0, a kind, the length of its hash tag in 2 bytes, the tag, and
// the rest. These are the prefixes of the kinds.
const (
	// Owners begins the owner keys. Each names the root of one collection, for the clean-up.
	Owners = "\x00c"
	// ExtendedOwners begins the owner keys of collections with [ID.Extended]. They come between the
	// other owner keys and the elements.
	ExtendedOwners = "\x00d"
	// Escaped begins the keys of database 0 that are empty or begin with byte 0. They come directly
	// before its other keys, so that one scan finds both.
	Escaped  = "\x00\xff"
	elements = "\x00e"
	// databaseKind, plus the number of a database other than 0, is the kind of its keys.
	databaseKind = 0xe0
	// Keys is below the keys of all databases, and above all other reserved keys.
	Keys = "\x00\xe0"

	headBytes = 4
)

// Reserved returns the reserved key of a kind that ends with its hash tag. The kinds 'c', 'd', 'e',
// and those from 0xe0 on belong to this package.
func Reserved(kind byte, tag string) string {
	return string([]byte{0, kind, byte(len(tag) >> 8), byte(len(tag))}) + tag
}

// DB is the number of a database.
type DB uint8

// Databases is the number of databases.
const Databases = 16

// Prefix returns the prefix of the stored keys of a database other than 0.
func Prefix(db DB) string { return string([]byte{0, databaseKind + byte(db)}) }

// Key returns the stored form of a Redis key. Every key from a client must pass through it, or the
// client could write the elements of collections.
//
// A name has the same hash tag in all databases. Outside database 0 the whole name follows the tag,
// unless it is the tag.
func Key(db DB, name []byte) string {
	switch {
	case db != 0:
		whole := string(name)
		if tag := hashTag(whole); len(tag) < len(whole) {
			return Reserved(databaseKind+byte(db), tag) + whole
		}
		return Reserved(databaseKind+byte(db), whole)
	case len(name) > 0 && name[0] != 0:
		return string(name)
	}
	return Reserved(Escaped[1], string(name))
}

// PrefixFor returns a prefix of the stored keys of all names in a database that begin with start.
// Outside database 0 keys are ordered by their hash tags, so start helps only with a whole tag.
func PrefixFor(db DB, start string) (prefix string) {
	switch start = start[:min(len(start), MaxKeyBytes)]; {
	case db != 0 && hashTag(start) == start:
		return Prefix(db)
	case db == 0 && start == "":
		return ""
	case db == 0 && start[0] == 0:
		return Escaped
	}
	prefix = Key(db, []byte(start))
	return prefix[:min(len(prefix), MaxKeyBytes)]
}

// Name is the inverse of [Key]. It reports false for reserved keys that are no Redis keys.
func Name(key string) (name string, ok bool) {
	switch {
	case key != "" && key[0] != 0:
		return key, true
	case len(key) >= headBytes && strings.HasPrefix(key, Escaped):
		return key[headBytes:], true
	case Database(key) == 0:
		return "", false
	}
	if end := headBytes + int(key[2])<<8 + int(key[3]); end < len(key) {
		return key[end:], true
	}
	return key[headBytes:], true
}

// Database returns the database of a stored Redis key. It returns 0 for other keys.
func Database(key string) DB {
	if len(key) >= headBytes && key[0] == 0 && key[1]-databaseKind < Databases {
		return DB(key[1] - databaseKind)
	}
	return 0
}

// hashTag returns the part of a name that decides its shard.
func hashTag(name string) string {
	if _, rest, ok := strings.Cut(name, "{"); ok && name[0] != 0 {
		if tag, _, ok := strings.Cut(rest, "}"); ok && tag != "" {
			return tag
		}
	}
	return name
}

// ID identifies a collection for as long as it exists, also when it is renamed.
type ID struct {
	// Tag is the hash tag of the key at which the collection was created.
	Tag string
	// Generation is random. It keeps the elements of earlier collections at the key apart.
	Generation uint64
	// Extended means that servers from before feature level 10 cannot decode the root. Their
	// clean-up would delete the elements, so the owner key is of a kind that they do not know.
	Extended bool
}

// NewID returns the ID for a new collection at a stored key. Its elements share the key's shard.
func NewID(key string) ID {
	name, _ := Name(key)
	return ID{Tag: hashTag(name), Generation: rand.Uint64()}
}

// Owner returns the owner key. Its value is the key of the root.
func (id ID) Owner() string {
	if id.Extended {
		return Reserved(ExtendedOwners[1], id.Tag) + bigEndian(id.Generation)
	}
	return Reserved(Owners[1], id.Tag) + bigEndian(id.Generation)
}

// ParseOwner is the inverse of [ID.Owner].
func ParseOwner(key string) (id ID, ok bool) {
	end := len(key) - 8
	if end < headBytes {
		return ID{}, false
	}
	id = ID{Tag: key[headBytes:end], Generation: binary.BigEndian.Uint64([]byte(key[end:]))}
	id.Extended = strings.HasPrefix(key, ExtendedOwners)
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

// IsElement reports whether a key belongs to the elements of a collection.
func IsElement(key string) bool { return len(key) >= headBytes && strings.HasPrefix(key, elements) }

// ElementsOf returns the [ID.Elements] that a key begins with, or "".
func ElementsOf(key string) string {
	if !IsElement(key) {
		return ""
	}
	return key[:min(headBytes+int(key[2])<<8+int(key[3])+8, len(key))]
}

// OnlyScanned reports whether a key is a member by its score or an entry of a stream. Commands find
// those by scans.
func OnlyScanned(key string) bool {
	if !IsElement(key) {
		return false
	}
	suffix := key[len(ElementsOf(key)):]
	return strings.HasPrefix(suffix, ByScore) || strings.HasPrefix(suffix, byEntry)
}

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

// ParseIndex is the inverse of [AtIndex].
func ParseIndex(suffix string) int64 {
	var b [8]byte
	copy(b[:], suffix[len(ByIndex):])
	return int64(binary.BigEndian.Uint64(b[:]) ^ sign)
}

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
