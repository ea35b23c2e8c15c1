// Package leader is what only the leader of a shard does with transactions. It admits requests,
// lets them wait for the locks of others, answers reads, and settles transactions whose
// coordinators are silent. Nothing replicated depends on it. On the other replicas it refuses
// requests and names the leader.
//
// # The steps of a put
//
//  1. [Leader.RequestFrom] decodes the request. It refuses it, answers it from the applied state,
//     or adds it to the requests in flight.
//  2. [Leader.Ready] returns the command, and the engine proposes it to the log.
//  3. When the entry is chosen, the engine applies it with [participant.State.Apply].
//     [Leader.Decoded] returns the commands that this leader has decoded already.
//  4. [Leader.Applied] gets the results and answers the senders. The replies leave with the next
//     Ready.
//
// A [Leader] reads the replicated state and cannot change it.
//
// # Parts
//
// The packages recovery, rollback, mover and watches below this one each own one job and its
// state. The leader passes events to them, and carries out the duties that they return, see
// carryOut.
//
// # New requests
//
// Package participant describes how to add a command. A request that is answered from the applied
// state, without an entry in the log, needs a case in [Leader.RequestFrom], and a type that
// implements query. validation.go is an example.
//
// # Disks
//
// While answers wait for disks (hold.go), the leader asks f followers for a write every 10 ms, and
// at once if somebody waits for the locks. Members with sync or memory count what they acknowledge.
//
// # Clients that misbehave
//
// Commit and Abort each show a secret. An Abort that overtakes its Prepare logs a refusal that
// holds only for that secret, so a forged one stops nothing. Replicas check secrets when they apply
// the entry, because the Prepare may be applied after the request has arrived. Package recovery
// deals with hosts that abandon locks, and refuseCommitTime with commit timestamps that are far
// ahead.
package leader
