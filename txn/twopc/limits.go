package twopc

import "github.com/anodekv/anode/txn"

// Limits that coordinators and participants agree on.
const (
	// MaxRecords bounds the transactions of one client above its low-water mark that a shard
	// accepts. ReservedRecords are for further ones that only delete.
	MaxRecords      = 4096
	ReservedRecords = 1024
	// maxDeletes and maxDeleteKeyBytes bound a transaction that may use what is reserved for
	// deletes: it can delete any one key and depend on a read, or delete several short keys.
	maxDeletes        = 64
	maxDeleteKeyBytes = 2 * txn.MaxKeyBytes
)

// DeletesOnly reports whether work at one shard may use what is reserved for deletes. It must be
// small and do nothing but delete. Empty work may use it, too: with it a client learns the time.
func DeletesOnly(w *txn.Work) bool {
	if w.Empty() {
		return true
	}
	if len(w.Writes) == 0 || len(w.Ranges) > 0 || len(w.Writes)+len(w.Reads) > maxDeletes {
		return false
	}
	for i := range w.Writes {
		if !w.Writes[i].Delete || len(w.Writes[i].Value) > 0 {
			return false
		}
	}
	var size txn.Size
	size.Add(w)
	return size.KeyBytes <= maxDeleteKeyBytes
}
