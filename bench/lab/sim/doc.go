// Package sim runs a cluster and its clients in virtual time, in one goroutine, from one seed.
//
// The servers run the product's replica.Replica with its engine, and the clients its
// coordinator.Coordinator. The simulator provides the clocks, the network, the disks and the
// faults. It drops, duplicates, delays and reorders datagrams, cuts links in one or both
// directions, crashes, wipes and pauses hosts, and changes clocks. Clients crash at every step of a
// commit.
//
// A run has three phases: faults under load; repair, after which all replicas must converge; and
// the check of the history. After every turn of a replica its invariants are checked. The same seed
// gives exactly the same run: the report has a hash of all deliveries.
//
// [RunPowerLoss] replaces the first phase by power cuts of any hosts, and checks what they have
// left of each transaction. [Mode.Access] adds encryption, and users whose rights change.
// [Mode.Moves] adds and removes shards, and moves slots between them.
package sim
