package txn

import "slices"

// Behind is an earlier name.
//
// Deprecated: Use [NextKey].
func Behind(key []byte) []byte { return NextKey(key) }

// HasExpiringAddition reports whether an [OpAdd] has an expiry.
//
// Deprecated: Use [Work.MissingLevel].
func (w *Work) HasExpiringAddition() bool {
	return slices.ContainsFunc(w.Writes, func(x Write) bool { return x.Op == OpAdd && x.Expiry != 0 })
}
