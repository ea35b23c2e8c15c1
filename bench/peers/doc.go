// Peers compares anode's performance with hashicorp/raft, etcd, PostgreSQL and Redis, on the same
// machine and in the same run. "peers table" measures all of them for the table in the README, and
// "peers latency" for its picture.
//
// Absolute figures differ by a factor of two between machines and between hours. Only comparisons
// within one run are meaningful. "peers compare" alternates short runs of two systems and prints
// the medians of the ratios. A system compared with itself shows the noise.
//
// "peers versions" compares two binaries of anode. Each measurement has a fresh cluster, which runs
// alone.
//
// "peers features" times each Redis command, each call of the Go client and each command of the
// command line beside Redis. "peers queues" passes jobs through BullMQ and through a list on both.
//
// Every system consists of three processes on loopback. Each client waits for an answer before it
// sends the next request. The workloads come from package bench/workload, with keys of 16 bytes and
// values of 100 bytes.
//
// Raft replicates a log and has no transactions, so this program adds a front end with a simple
// state machine. A transaction sends the versions that it has read, and the state machine applies
// its writes only if these versions are still current. The front end has no scans.
//
// The system "raft" keeps its log in memory. "raft-wal" and "etcd" sync each write to a disk, like
// anode with durability sync. "redis" is a primary with two replicas, and each write waits for one.
// "postgres" is a primary with two standbys, and each commit waits for the disks of the primary and
// of one standby.
//
// This is a separate Go module, so that the other systems do not become dependencies of anode.
package main
