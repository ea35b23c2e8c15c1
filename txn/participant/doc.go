// Package participant is the replicated state of one shard: its keys, the locks of prepared
// transactions, the records of users, the sessions of clients, and a record of each transaction
// that may be asked for again.
//
// The state is a pure function of the log. All replicas apply the same entries with [State.Apply]
// and have the same state, of which [Reader.Hash] is a digest. Other packages change the state only
// with Apply and with the Restore functions, which replace it. Everything else that is exported
// reads.
//
// # Commands
//
// An entry of the log is a batch of commands. Each kind of command is one type that implements
// [Command], in a file of its own. To add a command:
//
//   - define and name its kind in package wire, where the number decides who may send it, and its
//     message in package txn (one shard) or twopc (several shards);
//   - write its type here: submit.go is an example of what clients send, and collect.go of what
//     only a leader proposes;
//   - add the type to the table decoders in command.go.
//
// For permissions, feature levels, snapshots and backups, see docs/recipes.md.
//
// # Feature levels
//
// All replicas must apply an entry in the same way, also while a cluster is upgraded. So a new
// version of the program may change what a command does, or add a command, only at a new feature
// level: it raises [feature.Newest], and does as before while [Reader.Level] is lower. The leader
// writes a [Level] when all members know the new level. replay.go has the levels of old logs.
//
// # Expiry
//
// A [Sweep] takes many keys, because only one is in flight, and small ones could fall behind the
// writes. For a merged proposal a time to live counts from the merge, and after a cold start from
// the last op that has survived. A write that repeats the expiry of its key keeps it.
//
// The leader keeps new Prepares from overdue keys by logging a refusal. The vote itself must not
// depend on the time, because a merged proposal gets a later time than its early reply assumed. A
// transaction behind an unapplied Sweep gets no early reply if one of its keys is due. A later
// Sweep cannot overtake a fast-path commit, because a new leader applies the merge first.
package participant
