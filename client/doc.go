// Package client is the Go client of anode, a transactional key-value store. Single operations and
// transactions are strictly serializable. A transaction can span any number of keys and shards.
// docs/guarantees.md lists all guarantees.
//
//	db, err := client.Open(ctx, client.Config{Servers: []string{"10.0.0.1:7000"}})
//	if err != nil {
//		return err
//	}
//	defer db.Close()
//
// [ConfigFromEnv] returns the configuration from the environment, as the command anode reads it.
//
// A [Client] is safe for concurrent use. Open one and share it: the more goroutines use it at the
// same time, the fewer datagrams each operation costs. Calls do not wait behind larger calls or
// calls for other shards, and return when their context ends.
//
// # Single keys
//
// [Client.Get], [Client.Put] and [Client.Delete] work on one key. [Client.GetMulti] reads many keys
// at one instant. The shard itself executes [Client.Add], [Client.Append], [Client.PutIfAbsent]
// and [Client.CompareAndSwap], so that they meet no conflicts. With the option [WithTTL] or
// [ExpiresAt], a key expires.
//
// Each key has a [Version]. [Client.Lookup] returns it, [Txn.Require] makes it a condition, and
// [VersionTo] tells it to a writer.
//
// # Transactions
//
// [Client.Update] runs a function as a transaction:
//
//	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
//		v, err := tx.Get(ctx, "greeting")
//		if err != nil {
//			return err
//		}
//		return tx.Put(ctx, "greeting", append(v, '!'))
//	})
//
// Transactions are optimistic. If another transaction changes what the function has read, Update
// retries the function, until the context ends. For keys that many transactions write, use
// [Txn.Add] and the like, which read nothing. [Client.View] does the same for functions that only
// read. [UpdateValue] and [ViewValue] are for functions with a result. [Client.Begin] returns a
// transaction that the caller commits and retries.
//
// # Hash tags
//
// The shard of a key depends on its hash tag: the part between the first "{" and the next "}". If
// there is no such pair, or nothing in it, the tag is the whole key. Keys with the same tag share a
// shard. For example, a transaction over "user:{42}:cart" and "user:{42}:orders" is as cheap as one
// on a single key, and a scan with the prefix "user:{42}:" asks one shard.
//
// Keys that begin with byte 0 are reserved.
//
// # Scans and snapshots
//
// [Txn.Scan] returns the keys of a range in order, from all shards. [Client.Snapshot] shows all
// keys at one timestamp and never conflicts with writers, so it suits long scans.
// [Client.SnapshotAt] shows them at a recent time of day. Transactions and snapshots have the same
// reads, which [Reader] lists. [Client.Walk] changes a large range in batches. Package tuple makes
// keys that sort by their parts.
//
// # Watches
//
// [Client.Watch] returns commits as they happen: each once, whole, and in the order of their
// stamps. A saved [Stamp] lets it continue after a restart. [Client.Follow] keeps a copy of some
// keys up to date.
//
// # Errors
//
// The errors of calls are an [*Error] that wraps one of the errors defined in this package, or the
// error of the context. The function of a transaction can return any other error. Test for them
// with [errors.Is]. [ErrOutcomeUnknown] needs attention: the transaction may have committed. The
// client never retries it. [Client.Outcome] returns what became of it.
//
// # Traces and metrics
//
// An [Observer] follows all operations of a client. Package client/otel, a module of its own, has
// one for OpenTelemetry. [Client.Stats] returns counters.
//
// # Locks
//
// Package lock has a mutex and a leader election.
//
// # Tests
//
// Package anodetest starts a cluster inside a Go test.
package client
