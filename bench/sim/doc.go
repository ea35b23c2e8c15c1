// Package sim runs a cluster and its clients in virtual time, one step at a time, from one seed.
//
// The servers run the product's replica.Replica with its engine, and the clients its SDK. The
// simulator provides the clocks, the network, the disks and the faults. It drops, duplicates,
// delays and reorders datagrams, cuts links in one or both directions, crashes, wipes and pauses
// hosts, and changes clocks. Clients crash at every step of a commit.
//
// A client is a program (program.go), whose callers run workloads and record them (record.go). Each
// life of it is a process, which gives the SDK its connection, and goroutines in an order that the
// seed decides (scheduler.go). A driver (driver.go) has a bare coordinator in place of the SDK, for
// old clients, forged answers, the operator of users, and scripts.
//
// A run has three phases: faults under load; repair, after which all replicas must converge; and
// the check of the history. After every iteration of a replica its invariants are checked. The same
// seed gives exactly the same run: the report has a hash of all deliveries.
//
// [RunPowerLoss] replaces the first phase by power losses of any hosts, and checks what they have
// left of each transaction. [Mode.Access] adds encryption, and users whose permissions change.
// [Mode.Moves] adds and removes shards, and moves slots between them.
//
// [Mode.Lasting] has one fault that stays, and judges the service before the repair (lasting.go).
// Some of its seeds judge the calls of a client whose other calls are in trouble (bystander.go).
// Others judge the keys, watches and locks of healthy shards during the outage of one
// (shard_outage.go).
//
// The seed decides whether a run has journals, the model of the kernel programs, large values, a
// client with many callers, distant zones, or a rise of the feature level. Some runs have good
// clocks, and check the promises that need them (synchronized.go).
//
// Half of the seeds from 1000 on also check the versions of keys (versions.go). Half of those
// with journals have disks that are short of space (space.go).
//
// Most runs with the model also have clients that repeat their reads, so that these hit
// (readers.go). Between any two steps of a leader, the program may run, and cache.go compares each
// of its entries with the replica.
//
// Some seeds draw the settings, which are the same on all nodes (settings.go). The bounds of
// liveness grow with the timeouts (bounds.go), and the faults do not: with a long election timeout,
// only a restart replaces a leader.
//
// With changes or moves, each host runs the gossip of the servers, and faults also hit the
// bootstrap. No second cluster may form, and in the end each name must have one process, with the
// same entries as all others. These messages are not encoded, and no node runs an earlier version.
// An emptied node joins if none of the first nodes remembers the cluster, because it could
// bootstrap a second one.
//
// With access, tap.go checks nonces and bodies, and permissions.go each answer to a user. No power
// loss may undo a confirmed change of users. Streams are left out, and baseport.go stands in for
// the base ports of package server.
//
// With moves, no shard may be deleted before others have its slots, and a target must apply all
// changes of users that its source had confirmed. An accepted loss may cost only the slots that the
// shard owned, or that were changing hands with it. Only one shard is lost in a run. A time to live
// is not compared across a move if the wall clocks of one of its shards have stepped.
package sim
