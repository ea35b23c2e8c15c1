package participant

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
)

// VersionOf returns the version that a key had at a time, or 0 if it did not exist. The time 0 is
// the present.
func VersionOf(store *mvcc.Reader, key []byte, at txn.Timestamp) txn.Timestamp {
	v, ok := store.Latest(key)
	if at != 0 {
		v, ok = store.AtTime(key, at)
	}
	if !ok || v.Deleted {
		return 0
	}
	return v.Time
}

// lastWrites returns the index of the last write of each key, which alone gets a version. It
// returns nil if no parts can have added to the same key.
func lastWrites(writes []txn.Write, parts txn.Parts, sums int) map[string]int {
	if len(parts) == 0 || sums < 2 {
		return nil
	}
	last := make(map[string]int, len(writes))
	for i := range writes {
		last[string(writes[i].Key)] = i
	}
	return last
}

// unmetRequirement returns the key of the first requirement that is false, or nil.
func unmetRequirement(store *mvcc.Reader, work *txn.Work) []byte {
	for i := range work.Reads {
		if r := &work.Reads[i]; r.IsRequirement() && VersionOf(store, r.Key, 0) != r.Required() {
			return r.Key
		}
	}
	return nil
}
