package mvcc

import (
	"encoding/binary"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/cespare/xxhash/v2"
	"github.com/zeebo/xxh3"
)

// LargeValue is the size from which XXH3 can replace XXH64. It is up to five times as fast there.
// Hashes are a part of the replicated state, so the size must not change.
const LargeValue = 1 << 10

// UseXXH3From makes the store hash the large values of an op and of all later ones with XXH3; 0 is
// never. Earlier versions keep their digests, so that nothing has to be read again.
//
// Invariant: the store has no version of op or of a later one. Otherwise a store that loads it from
// a snapshot would get another hash.
func (s *Store) UseXXH3From(op wire.Op) {
	if s.xxh3From != 0 || op != 0 && op <= s.last.Op {
		panic(fmt.Sprintf("mvcc: XXH3 from op %d, but it is used from op %d, and op %d has written", op, s.xxh3From, s.last.Op))
	}
	s.xxh3From = op
}

// XXH3From returns the op of [Store.UseXXH3From].
func (r *Reader) XXH3From() wire.Op { return r.xxh3From }

func (r *Reader) hashValue(v *Version) uint64 {
	if len(v.Value) >= LargeValue && r.xxh3From != 0 && v.At.Op >= r.xxh3From {
		return xxh3.Hash(v.Value)
	}
	return xxhash.Sum64(v.Value)
}

// Hash returns a digest of the whole state: all versions of all keys, the floor and the horizon.
// Equal states have equal hashes on every machine. The digest is a sum over all versions, which is
// updated with each write, so Hash is fast and does not depend on the order of the writes.
func (r *Reader) Hash() uint64 {
	var b [28]byte
	binary.LittleEndian.PutUint64(b[:], r.sum)
	binary.LittleEndian.PutUint64(b[8:], uint64(r.floor.Op))
	binary.LittleEndian.PutUint32(b[16:], r.floor.Index)
	binary.LittleEndian.PutUint64(b[20:], uint64(r.horizon))
	return xxhash.Sum64(b[:])
}

// digest hashes one version of a key. Key and value are hashed separately, so that moving bytes
// from one to the other changes the result.
func (r *Reader) digest(key []byte, v *Version) uint64 {
	var b [45]byte
	binary.LittleEndian.PutUint64(b[:], xxhash.Sum64(key))
	binary.LittleEndian.PutUint64(b[8:], r.hashValue(v))
	binary.LittleEndian.PutUint64(b[16:], uint64(v.At.Op))
	binary.LittleEndian.PutUint32(b[24:], v.At.Index)
	binary.LittleEndian.PutUint64(b[28:], uint64(v.Time))
	if v.Deleted {
		b[36] = 1
	}
	if v.StoredExpiry() == 0 {
		return xxhash.Sum64(b[:37]) // as at older feature levels
	}
	binary.LittleEndian.PutUint64(b[37:], uint64(v.StoredExpiry()))
	return xxhash.Sum64(b[:])
}
