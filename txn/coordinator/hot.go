package coordinator

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// hotHints remembers the keys that leaders have called hot, see [txn.TxnReply]. The shard of such a
// key votes last. A key stays until a vote on it comes without the hint. So a client that writes it
// only now and then knows it, too. A wrong hint costs only time.
type hotHints struct {
	cells *[hotCells]keyHash // nil before the first one
}

const hotCells = 1024

// keyHash is never 0.
type keyHash uint64

func hashOf(key []byte) keyHash { return keyHash(xxhash.Sum64(key) | 1) }

// cell leaves out the lower bits, which choose the shard.
func (h *hotHints) cell(k keyHash) *keyHash { return &h.cells[k>>32%hotCells] }

func (h *hotHints) has(key []byte) bool {
	k := hashOf(key)
	return *h.cell(k) == k
}

// learn updates the hints from a participant's vote.
func (h *hotHints) learn(p *participant, r *txn.TxnReply) {
	if r.Awaited || p.request == nil || p.request.Kind != wire.KindPrepare {
		return
	}
	if p.hot != 0 && *h.cell(p.hot) == p.hot {
		*h.cell(p.hot) = 0
	}
	// If transaction recovery was faster than a last Prepare, it would be so again.
	overtaken := p == p.transaction.last && r.Status == txn.StatusRefused && len(r.Key) == 0
	if len(r.Hot) == 0 || overtaken {
		return
	}
	if h.cells == nil {
		h.cells = new([hotCells]keyHash)
	}
	k := hashOf(r.Hot)
	*h.cell(k) = k
}

// writtenBy returns the first hot key that work writes, or 0.
func (h *hotHints) writtenBy(work *txn.Work) keyHash {
	for i := 0; i < len(work.Writes) && h.cells != nil; i++ {
		if key := work.Writes[i].Key; h.has(key) {
			return hashOf(key)
		}
	}
	return 0
}

// onlyWriter returns which of the n parts of a transaction should vote last, or -1. The others keep
// their locks for longer then, so they must have no hot keys. A hot key that was read would be
// outdated by then.
func (h *hotHints) onlyWriter(n int, part func(int) *txn.Work) int {
	only := -1
	for i := 0; i < n && h.cells != nil; i++ {
		work := part(i)
		switch {
		case slices.ContainsFunc(work.Reads, func(r txn.Read) bool { return h.has(r.Key) }):
			return -1
		case h.writtenBy(work) == 0:
		case only >= 0:
			return -1
		default:
			only = i
		}
	}
	return only
}
