// Package engine is the engine of a shard: Multi-Paxos replicates a log of transaction
// commands, and a participant applies them. [Engine] connects the two and implements
// replica.Engine. It also sends snapshots of the applied state to replicas that the log no longer
// reaches. [NewReplica] assembles a replica with such an engine.
package engine
