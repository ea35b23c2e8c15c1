// Package server runs a node: the replicas of one process. Each replica has its own port, promise
// file and goroutine.
//
// At a start, a node keeps its processors free for loading. Each shard loads on one of them, while
// others read and verify its checkpoint and provide memory. The node builds the hash index at the
// end. With few processors, it loads the kernel programs afterwards. If the loads do not fit into
// memory together, some wait for the rest (process.Loads).
//
// A replica takes its members from its log, and only their addresses from the cluster metadata.
// Whenever replicas come or go, the node divides its memory, logs and histories anew. Without
// memory-limit, so do the nodes of one machine when another node joins there. The journal of a
// deleted replica is renamed, and stays for up to a minute while a backup holds a lock on it, so
// that the backup gets its end.
package server
