package dump

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Reader reads a dump, with one block in memory. The dump is complete only if [Reader.Next] returns
// [io.EOF] in the end.
type Reader struct {
	in      io.Reader
	sum     hash.Hash
	head    Head
	count   Count
	offset  int64 // of the frame that was read last
	read    int64
	block   block
	expires []txn.Timestamp // of the keys in the block, or nil
	next    int             // of the block
	last    []byte
	done    bool
	whole   Summary
	// unreserved is nil unless the dump is older than reserved keys.
	unreserved *Unreserved
}

// NewReader reads the head. It returns [ErrDamaged] if this version cannot read the dump.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{in: in, sum: sha256.New()}
	kind, body, err := r.frame()
	switch {
	case err != nil:
		return nil, err
	case kind != kindHead || wire.DecodeValue(body, &r.head) != nil || r.head.Magic != magic:
		return nil, damaged("it does not begin with the head of a dump")
	case r.head.Version != version:
		return nil, damaged("it has format version %d, and this program supports %d", r.head.Version, version)
	case body[0] == unreservedHead:
		r.unreserved = &Unreserved{}
	}
	return r, nil
}

// Next returns the next pair, which the caller may keep. It returns [io.EOF] at the end of a
// complete dump, and [ErrDamaged] if the dump is damaged. It returns the pair as it has to be
// stored, see [Unreserved].
func (r *Reader) Next() (key, value []byte, err error) {
	for r.next == len(r.block.Keys) {
		if r.done {
			return nil, nil, io.EOF
		}
		if err := r.advance(); err != nil {
			return nil, nil, err
		}
	}
	dumpedKey, dumpedValue := r.block.Keys[r.next], r.block.Values[r.next]
	r.next++
	if key, value = dumpedKey, dumpedValue; r.unreserved != nil {
		if key, value, err = r.unreserved.convert(key, value); err != nil {
			return nil, nil, err
		}
	}
	if err := cmp.Or(txn.CheckKey(key), txn.CheckValue(value)); err != nil {
		return nil, nil, damaged("the block at byte %d has an invalid key or value: %w", r.offset, err)
	}
	if r.count.Pairs > 0 && bytes.Compare(dumpedKey, r.last) <= 0 {
		return nil, nil, damaged("the block at byte %d has keys that are not in order", r.offset)
	}
	r.last = dumpedKey
	r.count.add(dumpedKey, dumpedValue)
	return key, value, nil
}

// Expires returns when the pair expires that Next has returned last, or 0 if it never does.
func (r *Reader) Expires() txn.Timestamp {
	if r.expires == nil || r.next == 0 {
		return 0
	}
	return r.expires[r.next-1]
}

// Summary returns the summary of the dump. It is valid when Next has returned [io.EOF].
func (r *Reader) Summary() Summary { return r.whole }

// advance reads the next block or the end.
func (r *Reader) advance() error {
	before := [sha256.Size]byte(r.sum.Sum(nil))
	kind, body, err := r.frame()
	if err != nil {
		return err
	}
	switch kind {
	case kindBlock:
		r.block, r.expires, r.next = block{}, nil, 0
		if wire.DecodeValue(body, &r.block) != nil || len(r.block.Keys) != len(r.block.Values) || len(r.block.Keys) == 0 {
			return damaged("the block at byte %d cannot be read", r.offset)
		}
		return nil
	case kindExpiring:
		var b expiringBlock
		err := wire.DecodeValue(body, &b)
		if n := len(b.Expires); err != nil || n == 0 || len(b.Block.Keys) != n || len(b.Block.Values) != n || slices.Min(b.Expires) < 0 {
			return damaged("the block at byte %d cannot be read", r.offset)
		}
		r.block, r.expires, r.next = b.Block, b.Expires, 0
		return nil
	case kindEnd:
		return r.finish(body, before)
	}
	return damaged("there is a frame of kind %d at byte %d", kind, r.offset)
}

// finish compares the end with what was read, and checks that nothing follows.
func (r *Reader) finish(body []byte, sum [sha256.Size]byte) error {
	var e end
	switch {
	case wire.DecodeValue(body, &e) != nil:
		return damaged("the end at byte %d cannot be read", r.offset)
	case e.Count != r.count:
		return damaged("it has %d keys, and its end says %d", r.count.Pairs, e.Count.Pairs)
	case !bytes.Equal(e.Sum, sum[:]):
		return damaged("the checksum of the file is wrong")
	}
	switch n, err := io.ReadFull(r.in, make([]byte, 1)); {
	case n > 0:
		return damaged("there is data after its end, at byte %d", r.read)
	case !errors.Is(err, io.EOF):
		return err
	}
	r.done, r.whole = true, Summary{Head: r.head, Count: r.count, Sum: sum}
	if r.unreserved != nil {
		r.whole.Unreserved = *r.unreserved
	}
	r.block, r.next = block{}, 0
	return nil
}

// frame reads one frame and checks its checksum.
func (r *Reader) frame() (kind byte, body []byte, err error) {
	r.offset = r.read
	var head [headBytes]byte
	if err := r.fill(head[:]); err != nil {
		return 0, nil, err
	}
	length := binary.LittleEndian.Uint32(head[:])
	if length > maxHead && r.offset == 0 {
		return 0, nil, damaged("it does not begin with the head of a dump")
	}
	if length > maxBody && r.offset > 0 {
		return 0, nil, damaged("the frame at byte %d has %d bytes, and the limit is %d", r.offset, length, maxBody)
	}
	rest := make([]byte, int(length)+sumBytes)
	if err := r.fill(rest); err != nil {
		return 0, nil, err
	}
	body = rest[:length]
	sum := crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, body)
	if sum != binary.LittleEndian.Uint32(rest[length:]) {
		return 0, nil, damaged("the checksum of the frame at byte %d is wrong", r.offset)
	}
	return head[headBytes-1], body, nil
}

func (r *Reader) fill(b []byte) error {
	n, err := io.ReadFull(r.in, b)
	r.read += int64(n)
	r.sum.Write(b[:n])
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return damaged("it is incomplete and ends at byte %d", r.read)
	}
	return err
}

// Verify reads a whole dump and returns its summary.
func Verify(in io.Reader) (Summary, error) {
	r, err := NewReader(in)
	if err != nil {
		return Summary{}, err
	}
	for {
		switch _, _, err := r.Next(); {
		case errors.Is(err, io.EOF):
			return r.Summary(), nil
		case err != nil:
			return Summary{}, err
		}
	}
}
