package topology

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/cespare/xxhash/v2"
)

const (
	// Slots is the number of hash slots, and so the highest number of shards.
	Slots = 16384
	// MapVersion is the version of the rules by which [Map] places keys. It must rise when they
	// change, because clients and nodes with different rules must not work together.
	MapVersion = 2
	// ReshardedVersion is the version in the topology of a cluster whose shards or slots have
	// changed since its bootstrap. Such a map only counts the shards, removed ones included.
	ReshardedVersion = 3
	// ReservedByte is the first byte of reserved keys. The Redis protocol uses them. Their form is
	//
	//	00 kind len tag rest
	//
	// with one byte for kind and two, big-endian, for len, the length of the hash tag.
	ReservedByte = 0
	// reservedHead is the size of a reserved key before its hash tag.
	reservedHead = 4
)

// ID is the number of a shard, from 0.
type ID uint32

func (id ID) String() string { return "shard " + strconv.FormatUint(uint64(id), 10) }

// Map assigns every key to one of Shards shards. Clients and servers must use the same map.
//
// The hash tag of a key decides its hash slot, and each slot belongs to one shard. So keys with the
// same tag are always on the same shard.
type Map struct {
	Version uint64 // MapVersion
	Shards  uint32
}

// NewMap returns the map of a new cluster. Each shard owns a row of neighbouring slots, and the
// numbers of slots of any two shards differ by at most one.
func NewMap(shards uint32) Map { return Map{Version: MapVersion, Shards: shards} }

// Of returns the shard that owns key. The map must have at least one shard.
func (m Map) Of(key []byte) ID {
	if m.Shards == 1 {
		return 0
	}
	tag, _ := hashTag(key)
	return m.owner(slotOf(tag))
}

// OfPrefix returns the shard that owns all keys with a prefix. ok is false if the prefix contains
// no whole hash tag. Then the keys can be on any shard.
func (m Map) OfPrefix(prefix []byte) (id ID, ok bool) {
	tag, whole := hashTag(prefix)
	if !whole {
		return 0, false
	}
	return m.owner(slotOf(tag)), true
}

// SlotOf returns the hash slot of a key.
func SlotOf(key []byte) uint32 {
	tag, _ := hashTag(key)
	return slotOf(tag)
}

// SlotOfPrefix returns the hash slot of all keys with a prefix. ok is false if the prefix contains
// no whole hash tag.
func SlotOfPrefix(prefix []byte) (slot uint32, ok bool) {
	tag, whole := hashTag(prefix)
	return slotOf(tag), whole
}

func (m Map) owner(slot uint32) ID { return ID(slot * m.Shards / Slots) }

func slotOf(tag []byte) uint32 { return uint32(xxhash.Sum64(tag) % Slots) }

// WellFormed reports whether a reserved key contains the whole hash tag that it announces.
func WellFormed(reserved []byte) bool {
	_, marked := hashTag(reserved)
	return marked
}

// hashTag returns the part of a key that decides its slot: what stands between the first "{" and
// the next "}", or the whole key if there is no such pair or nothing in it. A reserved key names
// the length of its tag, and braces mean nothing in it.
//
// marked says that the tag ends before the key does, or with it. Then all longer keys that begin
// with this one have the same tag.
func hashTag(key []byte) (tag []byte, marked bool) {
	if len(key) > 0 && key[0] == ReservedByte {
		if len(key) < reservedHead {
			return key, false
		}
		end := reservedHead + int(binary.BigEndian.Uint16(key[reservedHead-2:]))
		if end > len(key) {
			return key, false
		}
		return key[reservedHead:end], true
	}
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			return key[open+1 : open+1+n], true
		}
	}
	return key, false
}
