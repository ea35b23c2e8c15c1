package backup

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// The keys of a part wait in a temporary file until all shards are replayed. Each pair has a head
// with the lengths of key and value and the expiry, and ends with a checksum. An empty key ends the
// file.
const (
	pairHead   = 16
	partBuffer = 256 << 10
)

var le = binary.LittleEndian

// partFiles holds these files open. They have no names, so that no kill leaves them behind.
type partFiles struct {
	byShard []*os.File
	// blank is nil unless the pairs are only counted. Then the files have the length of each value
	// in its place, and it is read as so many bytes of blank.
	blank []byte
}

func (p partFiles) write(id topology.ID, state *participant.Reader, at, shift txn.Timestamp) (err error) {
	if err := p.byShard[id].Truncate(0); err != nil { // a shard can be replayed again
		return err
	}
	f := io.NewOffsetWriter(p.byShard[id], 0)
	var b []byte
	for key, v := range state.Store().Walk(nil, nil, at, false) {
		if v.Deleted || dump.Omits(key) {
			continue
		}
		if v.Steady != 0 {
			v.Expires = max(txn.Expiry(-v.Steady).Time(shift), 1)
		}
		if p.blank != nil {
			v.Value = le.AppendUint32(nil, uint32(len(v.Value)))
		}
		b = appendPair(b, key, v.Value, v.Expires)
		if len(b) >= partBuffer {
			if _, err := f.Write(b); err != nil {
				return err
			}
			b = b[:0]
		}
	}
	_, err = f.Write(appendPair(b, nil, nil, 0))
	return err
}

func appendPair(b, key, value []byte, expires txn.Timestamp) []byte {
	begin := len(b)
	b = le.AppendUint64(le.AppendUint32(le.AppendUint32(b, uint32(len(key))), uint32(len(value))), uint64(expires))
	b = append(append(b, key...), value...)
	return le.AppendUint32(b, crc32.ChecksumIEEE(b[begin:]))
}

// read returns the next function of a [source] with the keys of some slots.
func (p partFiles) read(f *os.File, share slots.Set) func() (txn.Write, error) {
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, math.MaxInt64), partBuffer)
	var b []byte
	return func() (w txn.Write, err error) {
		for {
			head, err := in.Peek(pairHead)
			if err != nil {
				return w, fmt.Errorf("read %s: %w", f.Name(), err)
			}
			value := pairHead + int(min(le.Uint32(head), txn.MaxKeyBytes))
			end := value + int(min(le.Uint32(head[4:]), txn.MaxValueBytes))
			b = slices.Grow(b[:0], end+crc32.Size)[:end+crc32.Size]
			if _, err := io.ReadFull(in, b); err != nil || crc32.ChecksumIEEE(b[:end]) != le.Uint32(b[end:]) {
				return w, errors.Join(fmt.Errorf("%s is damaged", f.Name()), err)
			}
			w = txn.Write{Key: b[pairHead:value], Value: b[value:end], Expiry: txn.Expiry(le.Uint64(b[8:]))}
			if p.blank != nil && len(w.Key) > 0 {
				w.Value = p.blank[:le.Uint32(w.Value)]
			}
			if len(w.Key) == 0 || share.HasKey(w.Key) {
				return w, nil
			}
		}
	}
}
