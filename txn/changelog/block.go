package changelog

import (
	"encoding/binary"
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
)

// Block has successive changes. It only grows, so a snapshot can share its memory. Snapshots and
// checkpoints contain it as it is.
type Block struct {
	// Text has for each change a header, the expiry if there is one, the key, and a short value.
	Text []byte
	// Long has the values of at least [mvcc.RetainedBytes].
	Long [][]byte
}

// The offsets of the fields of a header, which are little-endian, and its size.
const (
	atTime      = 0
	atTie       = 8
	atKeyLen    = 12
	atValueLen  = 14
	atFlags     = 16
	headerBytes = 17
	expiryBytes = 8
)

const (
	flagDeleted = 1 << iota
	flagExpired
	flagExpires
	flagLong
	flagVersioned
)

func (b *Block) add(c *txn.Change) {
	var flags byte
	value := c.Value
	if c.Deleted {
		flags |= flagDeleted
	}
	if c.Expired {
		flags |= flagExpired
	}
	if c.Expires != 0 {
		flags |= flagExpires
	}
	if c.Versioned {
		flags |= flagVersioned
	}
	if len(value) >= mvcc.RetainedBytes {
		flags |= flagLong
		b.Long, value = append(b.Long, value), nil
	}
	text := binary.LittleEndian.AppendUint64(b.Text, uint64(c.Stamp.Time))
	text = binary.LittleEndian.AppendUint32(text, c.Stamp.Tie)
	text = binary.LittleEndian.AppendUint16(text, uint16(len(c.Key)))
	text = binary.LittleEndian.AppendUint16(text, uint16(len(value)))
	text = append(text, flags)
	if c.Expires != 0 {
		text = binary.LittleEndian.AppendUint64(text, uint64(c.Expires))
	}
	b.Text = append(append(text, c.Key...), value...)
}

// take removes the first change from a copy of a block, and returns it in c. It returns false at
// the end, and before a change that is malformed.
func (b *Block) take(c *txn.Change) bool {
	text := b.Text
	if len(text) < headerBytes {
		return false
	}
	flags, key := text[atFlags], headerBytes
	if flags&flagExpires != 0 {
		key += expiryBytes
	}
	value := key + int(binary.LittleEndian.Uint16(text[atKeyLen:]))
	end := value + int(binary.LittleEndian.Uint16(text[atValueLen:]))
	if end > len(text) || flags&flagLong != 0 && len(b.Long) == 0 {
		return false
	}
	c.Stamp = txn.Stamp{Time: txn.Timestamp(binary.LittleEndian.Uint64(text[atTime:])), Tie: binary.LittleEndian.Uint32(text[atTie:])}
	c.Key, c.Value, b.Text = text[key:value], text[value:end], text[end:]
	c.Deleted, c.Expired, c.Expires = flags&flagDeleted != 0, flags&flagExpired != 0, 0
	c.Versioned = flags&flagVersioned != 0
	if flags&flagExpires != 0 {
		c.Expires = txn.Timestamp(binary.LittleEndian.Uint64(text[headerBytes:]))
	}
	if flags&flagLong != 0 {
		c.Value, b.Long = b.Long[0], b.Long[1:]
	}
	return true
}

// sizeOf returns how many bytes a change takes in a block.
func sizeOf(c *txn.Change) int64 {
	size := headerBytes + len(c.Key) + len(c.Value)
	if c.Expires != 0 {
		size += expiryBytes
	}
	return int64(size)
}

// block is a [Block] in a history.
type block struct {
	Block
	// low is the earliest time in the block. high is the latest one in it or in an earlier block,
	// so it never decreases from one block to the next.
	low, high txn.Timestamp
	bytes     int64
	offset    int64   // the bytes of all changes that were ever added before it
	sum       uint64  // see [Head]
	first     wire.Op // no earlier op has written a value that the block shares with the store
	age       uint64  // the number of snapshots that were taken before the block began
}

const never = txn.Timestamp(math.MaxInt64)

// count records that the block has a change, and returns its size.
func (b *block) count(c *txn.Change) int64 {
	size := sizeOf(c)
	b.low, b.high = min(b.low, c.Stamp.Time), max(b.high, c.Stamp.Time)
	b.bytes += size
	b.sum += uint64(c.Stamp.Time) + uint64(c.Stamp.Tie)*uint64(size)
	return size
}
