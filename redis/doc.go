package redis

// Notes for readers of this package. docs/design/redis.md has the design, and package
// internal/encoding the stored format.
//
// Connections. Each connection has one goroutine, and a second one that writes while the client
// does not read. The parser is that of tidwall/redcon. It trusts the lengths in a command, so the
// server checks them first (input.go). Most of the time of a small command goes into system calls,
// so on Linux the server makes them without telling Go's scheduler (socket_linux.go). A write to a
// TLS connection breaks it if it times out. So the second goroutine does all writing there
// (socket_tls.go).
//
// While replies wait for a client, its connection runs nothing and keeps the commands that arrive
// (backlog.go). They are usually smaller than their replies. A batch that has collected many
// replies for one client postpones the rest of its commands. A command that is too large is dropped
// as it arrives (skip.go).
//
// Memory. Everything that grows with a client's input draws on one budget (internal/budget). Nobody
// waits for free memory, so there is no deadlock. Accounts round down to 4 KiB, so a small command
// touches no shared counter. Values are counted when they have arrived, and the data of scripts not
// at all. The budget is two fifths of the process's memory for that reason, and for garbage.
//
// Lists. Two rules halve the round trips of a busy list. A batch of pushes shares its transaction
// with the blocked pops if all use one shard (handover.go). And the watch of a key rests while
// batches of that key follow each other, because each of them serves its clients.
//
// A batch reads the elements for all its pops together, and with the root if this server has
// written that last (internal/command/list_ahead.go). A long LTRIM only moves the ends of its list,
// and leaves the range to the clean-up. Pushes can use its indexes again, so the clean-up reads the
// elements, then the root, and deletes those outside the list if they are unchanged.
//
// Lua. Interpreters are reused, and their globals are read-only. gopher-lua needs no C, but
// compiles some valid Lua wrongly. So the server rewrites the syntax tree first
// (internal/script/rewrite.go), and has its own library functions where those differ from Lua 5.1
// or cannot be interrupted. An upgrade of gopher-lua needs a look at both. The rewrite also turns
// t[k] into a call, which keeps sparse integer keys out of the table's array
// (internal/script/sparse.go).
//
// Its compiler cannot be interrupted either, and searches constants and variables one by one. So
// the server estimates that work from the tokens and the tree, and refuses a script that needs too
// much (internal/script/cost.go).
//
// A script reads a small hash, or the end of a list, by the keys of its elements without a scan,
// and the count in the root shows that none is missing. A script that declares five or more small
// hashes, sets or sorted sets reads all their elements in one round trip, and guesses none of them
// (internal/command/preload.go). A script that calls KEYS or SCAN reads the listed keys together.
//
// Statistics. A connection records its commands after their transaction, from their replies
// (measure.go). So retries count once, and MONITOR shows only the attempt of a script that has
// committed. The counters are atomic and exist in eight copies, among which the connections are
// spread. A pipeline costs two readings of the clock, and no lock or allocation.
//
// A counter of keys in the cluster would be a conflict of all writers. So INFO lets the shards
// count, and keeps the result for longer the more it has cost (keycount.go).
//
// Permissions. Arguments are also checked on arrival, so that EXEC aborts as in Redis. A denial
// fails one command, and leaves its batch alone. Each pub/sub message is checked by its channel,
// and a keyspace event by its key, or patterns and old subscriptions would leak. Permissions end if
// no shard confirms them (users.go), because a server that is cut off would never see a revocation.
//
// Batches. The SDK merges transactions, too, but that replaces no batching here (batch.go):
//
//   - The SDK merges only calls that wait at the same time, which those of a pipeline do not.
//   - The SDK never merges calls with a common key, so each INCR of one key would need a read and a
//     commit.
//   - Without batches by shard, the SDK would send almost as few requests, but a transaction for
//     each GET and SET costs processor time.
//   - Calls that are not merged still share datagrams (package conn), which matters for MULTI
//     over several shards.
