// Package tapir has the client's half of the fast path, after TAPIR (SOSP 2015): a transaction is
// decided when one message has reached the replicas and come back.
//
// The client sends a transaction to all replicas of its participants. The leader of each shard says
// early what its log will say. The followers say that they have recorded the transaction. If enough
// of them have, a new leader would put it into its log, and the result cannot change any more. A
// [Tally] counts these replies for one participant.
//
// The package is pure. Package paxos/ir has the half of the replicas.
package tapir
