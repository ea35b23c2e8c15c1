// Package share lets the callers of one client share requests. It stands between them and the
// coordinator, and is pure like it, so the simulator runs the same code as programs do.
//
// A busy client would send many small requests, and all replicas keep books about each. So calls
// of the same turn travel in batches:
//
//   - Reads share one request for each shard (read.go).
//   - Transactions with the same participants are merged into one (commit.go).
//   - Under contention, nothing is shared (load.go).
//
// Callers cannot tell. Each call has its own token and its own completion, and can be cancelled by
// itself. Whenever a batch cannot give a call the result that it would have had alone, the call is
// sent again alone.
package share
