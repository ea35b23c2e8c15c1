// Package changelog keeps the latest changes of one shard, for watches.
//
// A [History] has the changes in the order of the log, in blocks of bytes. It forgets the oldest
// block when it is full. Adding a change copies the key and a short value, and allocates nothing
// once the history is full. Long values stay in the memory of the store.
//
// The order of the log is nearly the order of the stamps. A transaction over several shards is
// applied after others with later stamps. So [History.Read] sorts, and writers do not pay for it.
//
// All replicas add the same changes, but each has its own limit. Therefore the history is no part
// of the hash of the replicated state.
package changelog
