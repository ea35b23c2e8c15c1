package journal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/anodekv/anode/internal/wire"
)

// Owner is the replica that a journal belongs to.
type Owner struct {
	Cluster   wire.ClusterID
	Bootstrap uint64
	Shard     wire.ShardID
	// Replica is the number of the replica among the members, or [AnyReplica].
	Replica wire.ReplicaID
}

// AnyReplica is the number of a replica whose shard changes its members, or has done so. Its
// journal may have been written under other numbers.
const AnyReplica wire.ReplicaID = 0xFFFF

// owns reports whether a file that names another owner may be used.
func (o Owner) owns(file Owner) bool {
	if o.Replica == AnyReplica || file.Replica == AnyReplica {
		file.Replica = o.Replica
	}
	return o == file
}

// header is the beginning of a batch. In all later versions, the first four fields are the same.
type header struct {
	Magic   [8]byte
	Sum     uint32 // CRC32C of all that follows, data included
	Length  uint32 // of the data
	Version uint32
	segmentID
	// Position is that of the first byte of data in the stream.
	Position uint64
	// Previous is the checksum of the batch before in the same segment, or 0.
	Previous uint32
	Flags    flags
}

// flags describe a batch. Older builds read any flag as needsRing.
type flags uint8

const (
	// needsRing: the state is complete only with the ring, because records may be there that are
	// not on disk. So this must be on disk before the first such record is in the ring.
	needsRing flags = 1 << iota
	// sameWrite: the batch was written together with the one before, so it does not show that the
	// one before was synced. It is only set together with needsRing.
	sameWrite
	// listed: the manifest covers this segment. It is only set in the first batch of a segment.
	listed
	// inNodeLog: the node log had records beyond the beginning of the batch. A log without them is
	// an old copy.
	inNodeLog
	// fromNodeLog: a backup has made the segment from the node log, see backup_tail.go.
	fromNodeLog
	// stopped: the journal was closed with this batch, so its segments have all records.
	stopped
)

// segmentID is the same in all batches of a segment, and in no others. Without it, batches from the
// former use of a file could follow a torn tail.
type segmentID struct {
	Journal     uint64 // random
	Owner       Owner
	Incarnation wire.Incarnation
	Segment     uint64
}

const (
	version  = 1
	summed   = 12 // the checksum covers the batch from here on
	maxBatch = 1 << 20
)

var (
	batchMagic = [8]byte([]byte("anodeJrn"))
	headerSize = binary.Size(header{})
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errDamaged = errors.New("a batch is damaged")
)

// seal writes the header in front of the data, which is at b[headerSize:] and continues in more. It
// returns the checksum.
func (h header) seal(b []byte, more ...[]byte) uint32 {
	h.Magic, h.Version, h.Length = batchMagic, cmp.Or(h.Version, version), uint32(len(b)-headerSize+totalLen(more))
	if _, err := binary.Encode(b, binary.LittleEndian, &h); err != nil {
		panic(err) // headerSize is its size
	}
	sum := crc32.Checksum(b[summed:], castagnoli)
	for _, p := range more {
		sum = crc32.Update(sum, castagnoli, p)
	}
	binary.LittleEndian.PutUint32(b[summed-4:], sum)
	return sum
}

// parseHeader reads a header. The length of the data is at most what fits into a batch.
func parseHeader(b []byte) (h header, err error) {
	if _, err := binary.Decode(b, binary.LittleEndian, &h); err != nil {
		return h, err
	}
	if h.Magic != batchMagic || h.Length > uint32(maxBatch-headerSize) {
		return h, errDamaged
	}
	return h, nil
}

// scanner reads the batches of one segment.
type scanner struct {
	file io.ReaderAt
	// buffer has the bytes of the file from an offset on. They are fewer than fit if the file ends,
	// or cannot be read further.
	buffer []byte
	offset int64
	// failed says that a read has failed before the end of the file.
	failed bool
}

func newScanner() *scanner { return &scanner{buffer: make([]byte, 0, maxBatch/16)} }

// reset continues with another file.
func (s *scanner) reset(file io.ReaderAt) { s.file, s.buffer, s.failed = file, s.buffer[:0], false }

// bytes returns a part of the file, or nil if it cannot be read. It is valid until the next call.
func (s *scanner) bytes(offset int64, n int) []byte {
	if n > cap(s.buffer) {
		s.buffer = make([]byte, 0, maxBatch)
	}
	if offset < s.offset || offset+int64(n) > s.offset+int64(len(s.buffer)) {
		read, err := s.file.ReadAt(s.buffer[:cap(s.buffer)], offset) // what cannot be read is damaged
		s.failed = s.failed || err != nil && !errors.Is(err, io.EOF)
		s.buffer, s.offset = s.buffer[:read], offset
	}
	b := s.buffer[offset-s.offset:]
	if len(b) < n {
		return nil
	}
	return b[:n]
}

// batch reads the batch at an offset. The data is valid until the next call.
func (s *scanner) batch(offset int64) (h header, data []byte, err error) {
	b := s.bytes(offset, headerSize)
	if b == nil {
		return h, nil, errDamaged
	}
	if h, err = parseHeader(b); err != nil {
		return h, nil, err
	}
	b = s.bytes(offset, headerSize+int(h.Length))
	if b == nil || crc32.Checksum(b[summed:], castagnoli) != h.Sum {
		return h, nil, errDamaged
	}
	if h.Version > version {
		return h, nil, ErrNewer
	}
	return h, b[headerSize:], nil
}
