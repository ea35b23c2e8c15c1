// Package txn defines the types that all transaction protocols of anode share: identifiers,
// positions in a shard's log, read and write sets, requests and replies. It is pure: it uses no
// clock, network or goroutine.
//
// A client builds a transaction: it buffers the writes and records the reads. At commit it splits
// the transaction into one [Work] per shard. A transaction on one shard is a single log entry there
// ([Submit]). A transaction on several shards is prepared at each of them (package twopc).
//
// A transaction can ask a shard whose memory is full for a small reserve, see [AsksForReserve].
package txn
