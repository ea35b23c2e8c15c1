package journal

import (
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// The node log has the segments and the manifest of a journal without an owner. The data of each
// batch is a series of whole pieces. A piece is a part of the stream of one journal:
//
//	journal (8 bytes), incarnation (4), from (8), reach (8), length of the data (4), data

const pieceHead = 32

// streamID names the stream of one start of a journal. A later start may cut its tail, and write
// other records at the same positions.
type streamID struct {
	journal     uint64
	incarnation wire.Incarnation
}

func (id segmentID) stream() streamID { return streamID{id.Journal, id.Incarnation} }

type piece struct {
	stream streamID
	// from is the position of the data. reach is the position up to which the stream is durable
	// with this piece, in the log or in segments. A start that finds less has found a damage.
	from, reach uint64
	data        []byte
}

func (p *piece) end() uint64 { return p.from + uint64(len(p.data)) }

// putHead writes all but the data.
func (p *piece) putHead(b []byte) {
	le.PutUint64(b, p.stream.journal)
	le.PutUint32(b[8:], uint32(p.stream.incarnation))
	le.PutUint64(b[12:], p.from)
	le.PutUint64(b[20:], p.reach)
	le.PutUint32(b[28:], uint32(len(p.data)))
}

// cutPiece returns the first piece in the data of a batch, and the rest.
func cutPiece(b []byte) (p piece, rest []byte, ok bool) {
	if len(b) < pieceHead || uint64(le.Uint32(b[28:])) > uint64(len(b)-pieceHead) {
		return p, nil, false
	}
	end := pieceHead + int(le.Uint32(b[28:]))
	stream := streamID{le.Uint64(b), wire.Incarnation(le.Uint32(b[8:]))}
	return piece{stream, le.Uint64(b[12:]), le.Uint64(b[20:]), b[pieceHead:end]}, b[end:], true
}

// pieceBatch is the next write of a node log.
type pieceBatch struct {
	buffer []byte // has room for the header, and then the pieces
	added  []addedPiece
	// number counts the writes.
	number uint64
}

// addedPiece says how far a write takes the stream of a member, and when that was copied.
type addedPiece struct {
	member *member
	end    uint64
	copied time.Duration
}

func newPieceBatch(buffer []byte) pieceBatch { return pieceBatch{buffer: buffer[:headerSize]} }

func (b *pieceBatch) empty() bool { return len(b.added) == 0 }

func (b *pieceBatch) full() bool { return cap(b.buffer)-len(b.buffer) <= pieceHead }

func (b *pieceBatch) batch() batch { return batch{buffer: b.buffer} }

func (b *pieceBatch) reset() {
	b.number++
	clear(b.added)
	b.buffer, b.added = b.buffer[:headerSize], b.added[:0]
}

// add copies a part of a member's stream from its ring, as far as it fits, and returns where the
// piece ends. It leaves out what the segments have, because the ring may have reused that.
func (b *pieceBatch) add(m *member, from, end uint64) uint64 {
	w, free := m.writer, b.buffer[len(b.buffer):cap(b.buffer)]
	w.mu.Lock() // no part of the ring is freed meanwhile
	p := piece{stream: m.stream, from: max(from, w.synced.Load()), data: free[pieceHead:]}
	p.data = p.data[:min(uint64(len(p.data)), max(end, p.from)-p.from)]
	w.ring.read(p.from, p.data)
	w.mu.Unlock()
	p.reach = max(p.end(), m.logged.Load())
	p.putHead(free)
	b.buffer = b.buffer[:len(b.buffer)+pieceHead+len(p.data)]
	m.inWrite = b.number
	b.added = append(b.added, addedPiece{m, p.end(), sinceStart()})
	return p.end()
}
