// Package batch lets the callers of one client share requests. It stands between them and the
// coordinator, and is pure like it, so the simulator runs the same code as programs do.
//
// A busy client would send many small requests, and all replicas keep books about each. So calls
// of the same iteration travel in batches:
//
//   - Reads share one request for each shard (read.go).
//   - Transactions with the same participants are merged into one (commit.go).
//   - Under contention, nothing is shared (load.go).
//
// Callers cannot tell. Each call has its own token and its own completion, and can be cancelled by
// itself. Whenever a batch cannot give a call the result that it would have had alone, the call is
// sent again alone.
//
// # Merged transactions
//
//   - Parts are sent again only after a final no, because a power loss can take a provisional one.
//   - If the outcome is unknown, it is unknown for all parts, and none is sent again.
//   - A caller whose context ends gets an unknown outcome, and its part is never sent again. So
//     Outcome of the ID is right for it.
//   - Ranges, requirements, StampTo and deletes within one shard are not merged, and of the
//     operations only additions at hot keys (sums.go, counter.go). Nothing is merged while the
//     client uses the fast path.
//   - As conflicts rise, fewer transactions are merged. Nothing is shared while more than 5 % of
//     the commits fail, or keys of more than 10 % of the reads are skipped.
package batch
