// Package mvcc is the multi-version store of one shard. It holds for every key the chain of its
// versions in log order, in an ordered tree with a hash index. It is pure and deterministic:
// replicas that apply the same writes have the same state, which [Reader.Hash] verifies.
//
// A deletion writes a version, too: a tombstone. So a transaction that has read the key before
// detects the change. [Store.Collect] removes versions and tombstones that are no longer needed. It
// raises the horizon, the time below which old versions may be missing. If it removes the last
// tombstone of a key it also raises the floor, the position below which nobody can validate that a
// key was absent.
//
// [Store.Snapshot] is copy-on-write. It shares the tree and the chains with the store, and the
// store copies a chain before it changes it for the first time.
//
// The B+ tree and the index are written for this purpose, because slices, Go's maps and a general
// B-tree take more memory than a small key and its value. The price is that chain.go and version.go
// use package unsafe.
package mvcc
