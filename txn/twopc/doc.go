// Package twopc defines the messages of two-phase commit over several shards, and the limits that
// both sides of it know.
//
// Package coordinator is the client's half. Package participant is the replicated state of a shard,
// and package leader is what only the shard's leader does.
//
// # Protocol
//
// The coordinator sends a [Prepare] to each participant. A participant validates the transaction,
// locks its keys, and votes. The vote is an entry in the log of the participant's shard. When all
// have voted yes, the transaction is committed. The coordinator reports that to its caller and then
// sends a [Commit] to all participants. If one has voted no, it sends an [Abort].
//
// There is no decision log, as in the parallel commits of CockroachDB. The votes determine the
// outcome.
//
// The shard of a hot key gets its Prepare after all others have voted. Its vote is then the
// decision, so it commits at once and takes no locks: the last-agent optimization. See
// docs/design/hot-keys.md.
//
// # Withdrawing
//
// If a participant does not vote, the other participants would keep their keys locked until it is
// back. So the coordinator withdraws their votes, with a [Resolve] that shows a secret. One
// withdrawal on disk aborts the transaction, like a no. That is safe as long as nobody has
// concluded a commit from the vote:
//
//   - The coordinator withdraws only if it has reported no commit, and has sent no Commit and no
//     last Prepare. Afterwards it concludes nothing from votes of yes.
//   - Transaction recovery commits only from votes that it has made [Binding]. Those ignore a
//     withdrawal.
//   - A withdrawn vote keeps its locks until the withdrawal is on disk, because a power loss could
//     bring the yes back. Then the leader logs a [Settle].
//
// # Power loss
//
// A shard can lose the end of its log while others keep running. So a leader gives a vote, an
// outcome or the answer to an [Inquiry] only when the disks of its shard have the state that the
// answer describes. Nobody commits before all votes are on disk, and nobody forgets before all
// commits are. A vote that is lost aborts the transaction everywhere.
//
// The coordinator gets each vote earlier, too, marked as provisional. It reports the outcome to its
// caller from these. Like any write within the loss window, such a transaction can be lost as a
// whole. A failure is final, though: if a cold start could revive the request, the caller waits,
// too.
//
// # Secrets
//
// Only the coordinator of a transaction may end it. It draws two secrets for each transaction. The
// Prepare carries their hashes. The Commit contains one secret and the Abort the other, and
// participants refuse outcomes without the right secret. Leaders settle transactions among
// themselves without secrets, because the replica key authenticates their messages.
//
// # Transaction recovery
//
// A client may die between its Prepare and its Commit. If a transaction stays prepared, the leader
// asks the other participants with an [Inquiry], and logs the outcome with a [Settle]:
//
//   - commit, if a participant has committed, or all have a binding yes on disk;
//   - abort, if a participant has voted no, refused, withdrawn or aborted, or has no record.
//
// The first inquiry changes no vote. Only if all are yes, a second one makes them binding.
// Otherwise the participants that serve would bind each other while another one is down.
//
// A shard without a record logs a refusal when it is asked. So a Prepare that arrives later fails.
//
// A shard answers "none" if it has no record and never will: the transaction is below the client's
// low-water mark, or the session that it names is not open. This answer must abort what is prepared
// elsewhere. That is correct if the shard has never voted yes. It is also correct if the shard has
// forgotten a yes-vote, provided that the outcome was an abort, or that all participants have
// applied the commit. This is the rule for forgetting: a shard keeps the record of a yes-vote until
// it knows the outcome, and the record of a commit until it knows that all have applied it. Records
// of a no, a refusal or an abort may be removed with the mark.
//
// # Bounded memory
//
// A client's low-water mark says that all participants have applied the transactions below it.
// Shards forget those. If a client dies, its sessions expire by log entry ([Expire]), and an
// expired session accepts nothing any more. The participants of the remaining commits ask each
// other until each knows that all have applied them ([Forget]). A client that opens a new session
// closes the old one in the same way.
//
// A client that is closed ends its sessions itself ([txn.EndSession]). It does so only if it has no
// unfinished transaction at the shard. A late copy of the request to open the session opens another
// session, which nobody uses. Everything else that arrives late names a session that is not open,
// and is refused.
//
// The protocol assumes that no datagram arrives later than the session timeout, ten minutes by
// default.
//
// # Shards that lost their data
//
// A shard that has lost its data begins a new generation. Asked about a transaction of an older
// generation, it answers "lost", unless it has a record. This answer proves nothing. If another
// participant knows the outcome, that one counts. Otherwise the transaction is aborted, because
// only the coordinator could know whether the last vote was a yes. The operator has accepted this
// together with the loss.
//
// So that all participants agree, each first freezes the transaction by log entry ([Resolve]). A
// frozen transaction accepts no outcome from the coordinator. When all that hold it have answered
// that it is frozen, and none knows an outcome from before, each aborts it. A client that was told
// "committed" just before the loss is then wrong about the whole transaction, and not about a part
// of it.
//
// A new generation may also begin with a copy of the state that one replica still has. Its records
// answer questions as usual, except for a yes that was still withdrawable, see [Doubtful].
package twopc
