package dump

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Writer writes a dump, with two blocks in memory.
type Writer struct {
	out     io.Writer
	sum     hash.Hash
	head    Head
	count   Count
	block   block
	expires []txn.Timestamp // of the keys in the block
	bytes   int             // of the block
	data    []byte          // has the keys and values of the block
	last    []byte
	// buf is the last frame, and spare the one before. hashing waits until sum has them: the hash
	// takes longer than all else, so it runs beside the next block.
	buf, spare []byte
	hashing    sync.WaitGroup
}

// Write writes a whole dump, with the pairs that fill adds. If to is nil, it only checks and counts
// them, and the summary has no Sum.
func Write(to io.Writer, h Head, fill func(*Writer) error) (s Summary, err error) {
	if to == nil {
		w := &Writer{}
		err := fill(w)
		return Summary{Head: h, Count: w.count}, err
	}
	w, err := NewWriter(to, h)
	if err != nil {
		return s, err
	}
	if err := fill(w); err != nil {
		return s, err
	}
	return w.Close()
}

// NewWriter writes the head. It sets the fields Magic and Version.
func NewWriter(out io.Writer, h Head) (*Writer, error) {
	h.Magic, h.Version = magic, version
	w := &Writer{out: out, sum: sha256.New(), head: h}
	return w, w.frame(kindHead, &h)
}

// Add writes a pair with its expiry; 0 is never. Keys must be in ascending order. Add copies the
// key and the value.
func (w *Writer) Add(key, value []byte, expires txn.Timestamp) error {
	switch {
	case txn.CheckKey(key) != nil || txn.CheckValue(value) != nil:
		return fmt.Errorf("key %.64q is invalid, or its value of %d bytes is too large", key, len(value))
	case w.count.Pairs > 0 && bytes.Compare(key, w.last) <= 0:
		return errors.New("keys are not in ascending order")
	}
	w.last = append(w.last[:0], key...)
	w.count.add(key, value)
	if w.out == nil {
		return nil
	}
	w.block.Keys = append(w.block.Keys, w.hold(key))
	w.block.Values = append(w.block.Values, w.hold(value))
	w.expires = append(w.expires, expires)
	const perPairBytes = 24 // more than MessagePack adds
	if w.bytes += len(key) + len(value) + perPairBytes; w.bytes < blockBytes {
		return nil
	}
	return w.flush()
}

// hold returns a copy that is valid until the block is written.
func (w *Writer) hold(b []byte) []byte {
	w.data = append(w.data, b...)
	return w.data[len(w.data)-len(b):]
}

func (w *Writer) flush() error {
	if len(w.block.Keys) == 0 {
		return nil
	}
	b := w.begin(kindBlock)
	expiring := slices.Max(w.expires) > 0
	if expiring {
		b = wire.AppendStruct(w.begin(kindExpiring), 2)
	}
	b = wire.AppendList(wire.AppendStruct(b, 2), w.block.Keys, wire.AppendElem)
	b = wire.AppendList(b, w.block.Values, wire.AppendElem)
	if expiring {
		b = wire.AppendList(b, w.expires, func(b []byte, t *txn.Timestamp) []byte { return wire.AppendInt(b, int64(*t)) })
	}
	err := w.finish(b)
	w.block, w.expires, w.data, w.bytes = block{w.block.Keys[:0], w.block.Values[:0]}, w.expires[:0], w.data[:0], 0
	return err
}

// Close writes the last block and the end. A dump is incomplete without them.
func (w *Writer) Close() (Summary, error) {
	if err := w.flush(); err != nil {
		return Summary{}, err
	}
	w.hashing.Wait()
	s := Summary{Head: w.head, Count: w.count, Sum: [sha256.Size]byte(w.sum.Sum(nil))}
	return s, w.frame(kindEnd, &end{w.count, s.Sum[:]})
}

func (w *Writer) frame(kind byte, body any) error {
	return w.finish(wire.AppendValue(w.begin(kind), body))
}

// begin returns the head of the next frame, to which its body is appended.
func (w *Writer) begin(kind byte) []byte { return append(w.spare[:0], 0, 0, 0, 0, kind) }

// finish completes a frame, and writes it.
func (w *Writer) finish(b []byte) error {
	binary.LittleEndian.PutUint32(b, uint32(len(b)-headBytes))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	w.hashing.Wait()
	w.buf, w.spare = b, w.buf
	w.hashing.Go(func() { w.sum.Write(b) })
	if _, err := w.out.Write(b); err != nil {
		return fmt.Errorf("write the dump: %w", err)
	}
	return nil
}
