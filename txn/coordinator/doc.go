// Package coordinator is the client's half of the commit protocol.
//
// A [Coordinator] reads keys, commits transactions, and finds out what became of them. It splits
// the work by shard, opens a session at each shard that it writes to, and sends a Submit if one
// shard is involved and a Prepare to each if there are several. A transaction is committed when all
// participants have voted yes. The coordinator reports that at once and sends the outcome to the
// participants afterwards.
//
// The coordinator has no clock, no goroutine and no socket. Its owner passes in the time and the
// messages that arrive, and sends what [Coordinator.Ready] returns. Package twopc describes the
// protocol.
package coordinator
