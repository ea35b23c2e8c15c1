package txn

// Behind is an earlier name.
//
// Deprecated: Use [NextKey].
func Behind(key []byte) []byte { return NextKey(key) }
