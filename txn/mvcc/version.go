package mvcc

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// stored is a [Version] as the store keeps it. It has what validation needs. The rest is in a block
// of bytes: a header, followed by the value. A field that only some versions have belongs into the
// block, with a flag here, so that it costs the others nothing.
//
// Invariant: block points to at least headerLen() + valueLen() bytes, or with flagApart to an
// [apart]. Neither changes until the version is discarded. Only [Store.pack] makes a version.
type stored struct {
	block unsafe.Pointer
	op    wire.Op
	time  txn.Timestamp
	index uint32
	size  uint32 // the length of the value, shifted by flagBits, and the flags
}

const (
	flagDeleted = 1 << iota
	flagApart
	flagExpires
	flagBits = iota
)

// The header of a block has the digest of the version, so that a long value is not read again when
// it is removed, and the capacity of the block. With flagExpires the expiry follows.
const (
	blockDigest   = 0
	blockCapacity = 8
	blockHeader   = 12
	expiryBytes   = 8
)

// apart is the block of a value whose length is a multiple of roundBytes. Such values are common
// and fill a size class of the Go runtime. With a header they would take up to a quarter more.
type apart struct {
	digest uint64
	value  []byte
}

// apartExpiring is an apart with flagExpires.
type apartExpiring struct {
	apart
	expires txn.Timestamp
}

const roundBytes = 2048

// pack returns a copy of a version of a key.
func (s *Store) pack(key []byte, v *Version) stored {
	n, sum, expires := len(v.Value), s.digest(key, v), v.StoredExpiry()
	p := stored{op: v.At.Op, time: v.Time, index: v.At.Index, size: uint32(n) << flagBits}
	if v.Deleted {
		p.size |= flagDeleted
	}
	if expires != 0 {
		p.size |= flagExpires
	}
	if n > 0 && n%roundBytes == 0 {
		p.size |= flagApart
		value := s.pool.getValue(n)[:n]
		copy(value, v.Value)
		if expires == 0 {
			p.block = unsafe.Pointer(&apart{sum, value})
		} else {
			p.block = unsafe.Pointer(&apartExpiring{apart{sum, value}, expires})
		}
		return p
	}
	header := p.headerLen()
	b := s.pool.getValue(header + n)[:header+n]
	binary.LittleEndian.PutUint64(b[blockDigest:], sum)
	binary.LittleEndian.PutUint32(b[blockCapacity:], uint32(cap(b)))
	if expires != 0 {
		binary.LittleEndian.PutUint64(b[blockHeader:], uint64(expires))
	}
	copy(b[header:], v.Value)
	p.block = unsafe.Pointer(&b[0])
	return p
}

// unpack returns the version for a reader.
func (v *stored) unpack(shift txn.Timestamp) Version {
	if v.deleted() {
		return Version{At: v.at(), Time: v.time, Deleted: true}
	}
	expires := v.expires()
	return Version{At: v.at(), Time: v.time, Value: v.value(), Expires: timeOfDay(expires, shift), Steady: max(-expires, 0)}
}

func (v *stored) at() txn.Position { return txn.Position{Op: v.op, Index: v.index} }
func (v *stored) deleted() bool    { return v.size&flagDeleted != 0 }
func (v *stored) valueLen() int    { return int(v.size >> flagBits) }

// bytes returns the first n bytes of a block that is not apart.
func (v *stored) bytes(n int) []byte { return unsafe.Slice((*byte)(v.block), n) }

func (v *stored) value() []byte {
	if v.size&flagApart != 0 {
		return slices.Clip((*apart)(v.block).value)
	}
	return v.bytes(v.headerLen() + v.valueLen())[v.headerLen():]
}

// headerLen returns where the value begins in a block that is not apart.
func (v *stored) headerLen() int {
	if v.size&flagExpires != 0 {
		return blockHeader + expiryBytes
	}
	return blockHeader
}

// expires returns [Version.StoredExpiry]. Without an expiry it does not read the block.
func (v *stored) expires() txn.Timestamp {
	switch {
	case v.size&flagExpires == 0:
		return 0
	case v.size&flagApart != 0:
		return (*apartExpiring)(v.block).expires
	}
	return txn.Timestamp(binary.LittleEndian.Uint64(v.bytes(blockHeader + expiryBytes)[blockHeader:]))
}

func (v *stored) digest() uint64 {
	if v.size&flagApart != 0 {
		return (*apart)(v.block).digest
	}
	return binary.LittleEndian.Uint64(v.bytes(blockHeader)[blockDigest:])
}

// memory returns what the version has taken from the pool.
func (v *stored) memory() []byte {
	if v.size&flagApart != 0 {
		return (*apart)(v.block).value
	}
	return v.bytes(int(binary.LittleEndian.Uint32(v.bytes(blockHeader)[blockCapacity:])))
}
