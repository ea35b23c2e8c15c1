package txn

import (
	"math"
	"slices"
)

// MaxParts bounds the parts of a merged transaction.
const MaxParts = math.MaxUint8 + 1

// Parts has, for each write of a [Work], the number of the part that it belongs to.
//
// A client may merge the transactions of several callers into one. Each is a part of it, and has
// the same number at all shards. The parts commit together, at one time, but each gets a stamp of
// its own. So a watch shows each as a commit. Parts is empty if a transaction is not merged.
//
// From feature level 13 on, an addition adds to the sum of an earlier one of the same key.
//
// A request with parts names a key only once, so that more parts fit into a datagram: its n-th
// write without a key has the key of its n-th read.
type Parts []byte

// Fit reports whether the numbers can number so many writes, in ascending order. The order of the
// stamps is then the order of the writes, so a watch and the store agree on which write is the
// last.
func (p Parts) Fit(writes int) bool { return len(p) == writes && slices.IsSorted(p) }

// OfPart returns the stamp of one part of a merged transaction. s is the result of [StampOf], which
// leaves room for all parts. The first part has s itself.
func (s Stamp) OfPart(part uint8) Stamp { return Stamp{s.Time, s.Tie + uint32(part)} }

// RestoreKeys gives the writes of a merged transaction the keys that only its reads name, see
// [Parts]. A write for which no read is left stays without a key, and is refused.
func (w *Work) RestoreKeys() {
	reads := w.Reads
	for i := 0; i < len(w.Writes) && len(reads) > 0; i++ {
		if len(w.Writes[i].Key) == 0 {
			w.Writes[i].Key, reads = reads[0].Key, reads[1:]
		}
	}
}
