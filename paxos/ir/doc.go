// Package ir has the part of inconsistent replication (IR, from TAPIR, SOSP 2015) that a group
// needs for the fast path: followers record proposals without an order, and a new leader merges
// their records into its log.
//
// A client sends a transaction to all replicas of a group. The leader appends it to the log, as
// usual. Each follower records it, unless it conflicts with a recorded one. If enough followers
// have recorded it, and the leader has said what its log will say, the client knows the result
// before the entry is chosen.
//
// If the leader fails, its entry may be lost. But of any f+1 replicas at least ceil(f/2)+1 have the
// entry or the proposal. So the next leader appends every proposal that so many votes contain. Two
// that conflict cannot both be in so many, because some follower would have recorded both. Hence
// their order does not matter for their results.
//
// The timestamp that the failed leader has given to the entry is lost with it. The client may have
// begun further transactions since, at other groups. So the next leader does not take the present
// time for a merged proposal, but the time at which the followers have recorded it.
//
// The package is pure.
package ir
