package dump

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// Writer writes a dump, with one block in memory.
type Writer struct {
	out     io.Writer
	sum     hash.Hash
	head    Head
	count   Count
	block   block
	expires []txn.Timestamp // of the keys in the block
	bytes   int             // of the block
	last    []byte
	buf     []byte
}

// Write writes a whole dump, with the pairs that fill adds.
func Write(to io.Writer, h Head, fill func(*Writer) error) (s Summary, err error) {
	out := bufio.NewWriterSize(to, 1<<20)
	w, err := NewWriter(out, h)
	if err != nil {
		return s, err
	}
	if err := fill(w); err != nil {
		return s, err
	}
	if s, err = w.Close(); err != nil {
		return s, err
	}
	return s, out.Flush()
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
	w.block.Keys = append(w.block.Keys, bytes.Clone(key))
	w.block.Values = append(w.block.Values, append([]byte{}, value...))
	w.expires = append(w.expires, expires)
	w.last = w.block.Keys[len(w.block.Keys)-1]
	w.count.add(key, value)
	const perPairBytes = 24 // more than MessagePack adds
	if w.bytes += len(key) + len(value) + perPairBytes; w.bytes < blockBytes {
		return nil
	}
	return w.flush()
}

func (w *Writer) flush() error {
	if len(w.block.Keys) == 0 {
		return nil
	}
	kind, body := kindBlock, any(&w.block)
	if slices.Max(w.expires) > 0 {
		kind, body = kindExpiring, &expiringBlock{w.block, w.expires}
	}
	err := w.frame(kind, body)
	w.block, w.expires, w.bytes = block{}, w.expires[:0], 0
	return err
}

// Close writes the last block and the end. A dump is incomplete without them.
func (w *Writer) Close() (Summary, error) {
	if err := w.flush(); err != nil {
		return Summary{}, err
	}
	s := Summary{Head: w.head, Count: w.count, Sum: [sha256.Size]byte(w.sum.Sum(nil))}
	return s, w.frame(kindEnd, &end{w.count, s.Sum[:]})
}

func (w *Writer) frame(kind byte, body any) error {
	b := append(w.buf[:0], 0, 0, 0, 0, kind)
	b = wire.AppendValue(b, body)
	binary.LittleEndian.PutUint32(b, uint32(len(b)-headBytes))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	w.buf = b
	w.sum.Write(b)
	if _, err := w.out.Write(b); err != nil {
		return fmt.Errorf("write the dump: %w", err)
	}
	return nil
}
