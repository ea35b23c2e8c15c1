package mvcc

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
)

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
func digest(key []byte, v *Version) uint64 {
	var b [45]byte
	binary.LittleEndian.PutUint64(b[:], xxhash.Sum64(key))
	binary.LittleEndian.PutUint64(b[8:], xxhash.Sum64(v.Value))
	binary.LittleEndian.PutUint64(b[16:], uint64(v.At.Op))
	binary.LittleEndian.PutUint32(b[24:], v.At.Index)
	binary.LittleEndian.PutUint64(b[28:], uint64(v.Time))
	if v.Deleted {
		b[36] = 1
	}
	if v.Expires == 0 {
		return xxhash.Sum64(b[:37]) // as at older feature levels
	}
	binary.LittleEndian.PutUint64(b[37:], uint64(v.Expires))
	return xxhash.Sum64(b[:])
}
