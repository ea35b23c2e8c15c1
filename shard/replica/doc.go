// Package replica runs one replica of one shard. It is the only place where a protocol core meets a
// clock, a network, a disk and the offloads of the kernel. It takes all of them as values.
//
// An [Engine] is the protocol. [Replica.Step] is one iteration: it gives the engine the frames that
// have arrived, the time, and the entries that the offload has acknowledged. Then it carries out
// what the engine asks for in its [Ready], in the order of its fields, and sends the datagrams. All
// frames that arrived together are handled before anything is sent. So batches form by themselves
// under load, and a single request does not wait.
//
// [Loops] steps the replicas of a node with real sockets and clocks, several in each goroutine, and
// their frames share datagrams; see docs/design/loops.md. The simulator steps them with its own.
package replica
