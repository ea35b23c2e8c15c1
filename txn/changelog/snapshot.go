package changelog

import (
	"errors"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// ErrMalformed means that blocks do not form a history.
var ErrMalformed = errors.New("the history of changes is malformed")

// Head describes the blocks of a snapshot.
type Head struct {
	Forgotten txn.Timestamp
	Watched   bool
	Blocks    int
	// Sum is a checksum of the stamps and sizes of all changes. Two snapshots at the same op can
	// have different blocks. The sum shows if a receiver has got a part of each.
	Sum uint64
}

// Snapshot returns the present blocks. They never change, and another goroutine may read them.
func (h *History) Snapshot() (*Head, []Block) {
	h.snapshots++
	head := &Head{Forgotten: h.forgotten, Watched: h.watched, Blocks: len(h.blocks)}
	blocks := make([]Block, len(h.blocks))
	for i := range h.blocks {
		blocks[i] = h.blocks[i].Block
		head.Sum += h.blocks[i].sum
	}
	return head, blocks
}

// Loader fills a history from a snapshot. It drops what exceeds the limit of the history.
type Loader struct {
	to      *History
	next    wire.Op
	missing Head // Blocks and Sum are those of what has not arrived
}

// Load begins to replace the history by the history in a snapshot after an op.
func (h *History) Load(op wire.Op, head Head) Loader {
	h.Reset(head.Forgotten)
	h.watched = head.Watched
	return Loader{h, op + 1, head}
}

// Add adds the next block, which belongs to the history from then on.
func (l *Loader) Add(next Block) error {
	if l.missing.Blocks <= 0 || len(next.Text) == 0 {
		return ErrMalformed
	}
	h := l.to
	h.begin(l.next, next)
	b := &h.blocks[len(h.blocks)-1]
	for c := new(txn.Change); next.take(c); {
		h.count(b, c)
	}
	if len(next.Text)+len(next.Long) > 0 {
		return ErrMalformed
	}
	l.missing.Blocks--
	l.missing.Sum -= b.sum
	h.trim()
	return nil
}

// Complete reports whether exactly the blocks of the head have arrived.
func (l *Loader) Complete() bool { return l.missing.Blocks == 0 && l.missing.Sum == 0 }
