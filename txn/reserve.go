package txn

import (
	"slices"
)

// The reserve lets a client work off data that has filled the memory. A consumer often has to
// record a little before it can delete much. Its transaction asks for the shard's reserve by
// deleting a reserved key of [ReserveKind]. Such keys never exist, so the request means nothing to
// the log.
const (
	// ReserveKind is the second byte of the keys that ask for the reserve.
	ReserveKind = 'r'
	// ReserveBytes is by how much such transactions may exceed the memory limit of a shard.
	ReserveBytes = 2 << 20
	// ReserveFull is the reason with which a shard refuses a transaction for lack of memory.
	ReserveFull = ReasonOutOfMemory
)

// AsksForReserve reports whether work asks for the reserve.
func AsksForReserve(work *Work) bool {
	return slices.ContainsFunc(work.Writes, func(w Write) bool {
		return w.Delete && len(w.Key) > 1 && w.Key[0] == 0 && w.Key[1] == ReserveKind
	})
}
