package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	replicated "github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// soon is time enough for a withdrawal if somebody waits, and too little for transaction
	// recovery.
	soon = 200 * wire.Millisecond
	// recovered is time enough for transaction recovery if the client is silent.
	recovered = 400 * wire.Millisecond
)

func down(party int) func(message) bool { return func(m message) bool { return m.touches(party) } }

// voteUnheard lets both shards vote yes. The client does not hear the vote of B.
func (s *story) voteUnheard() {
	s.delay(func(m message) bool { return m.from == shardB })
	s.begin(shardA, shardB)
}

// recoversAtB delays the messages of the client, and the questions of A.
func recoversAtB(m message) bool {
	return m.touches(owner) || m.from == shardA && m.kind == wire.KindInquiry
}

// withoutInquiries lets only the client reach the shards.
func withoutInquiries(m message) bool { return m.kind == wire.KindInquiry }

type withdrawScenario struct {
	name, mutants string
	play          func(*story)
}

func (w withdrawScenario) wrong() string { return mutant.Complaint(func() { w.play(newStory()) }) }

// safeWithdrawals are the executions that split a transaction, or mislead a caller, if a rule is
// missing.
var safeWithdrawals = []withdrawScenario{
	{"a yes after the withdrawal commits nothing", "yes-after-withdrawal", func(s *story) {
		s.voteUnheard()
		s.delay(func(m message) bool { return m.to == owner || m.to == shardB })
		s.leave()
		s.delay(func(m message) bool { return m.from == shardA || m.to == shardB })
		s.ends(ResultConflict)
	}},
	{"neither does a provisional one", "provisional-after-withdrawal", func(s *story) {
		s.shards[shardB].hangs = true
		s.voteUnheard()
		s.delay(func(m message) bool { return m.from == shardB || m.from == shardA && m.to == owner })
		s.pass(3 * soon)
		s.delay(func(m message) bool { return m.from == shardA })
		s.ends(ResultConflict)
	}},
	{"no last Prepare follows a withdrawal", "last-after-withdrawal", func(s *story) {
		s.heat(shardB)
		s.delay(func(m message) bool { return m.from == shardA || m.withdraws() && m.to == shardB })
		s.begin(shardA, shardB)
		s.leave()
		s.delay(func(m message) bool { return m.withdraws() })
		s.ends(ResultConflict)
	}},
	{"a reported commit is not withdrawn", "withdraws-reported", func(s *story) {
		s.shards[shardB].hangs = true
		s.begin(shardA, shardB)
		s.want(s.done[s.caller].Result == ResultCommitted, "provisional votes report nothing")
		s.delay(down(shardB))
		s.await(shardA)
		s.pass(wire.Second)
		s.ends(ResultCommitted)
	}},
	{"nor is one after its last Prepare", "withdraws-after-last", func(s *story) {
		s.heat(shardB)
		s.voteUnheard()
		s.await(shardA)
		s.pass(wire.Second)
		s.leave()
		s.ends(ResultCommitted)
	}},
	{"recovery commits from binding votes, which ignore a withdrawal", "commit-from-plain-votes binding-vote-withdrawn", func(s *story) {
		s.voteUnheard()
		s.lose(recoversAtB)
		s.leave()
		s.pass(recovered)
		s.want(s.committed != "", "recovery has not committed")
		s.delay(func(m message) bool { return withoutInquiries(m) || m.touches(owner) && m.touches(shardB) })
		s.ends(ResultCommitted)
	}},
	{"an old answer is no answer to the question that binds", "old-answer-binds", func(s *story) {
		s.voteUnheard()
		s.lose(func(m message) bool { return recoversAtB(m) || m.binds() })
		s.leave()
		s.pass(recovered)
		first := s.sent[slices.IndexFunc(s.sent, func(m message) bool { return m.kind == wire.KindInquiryReply })]
		s.send(first.from, first.to, first.kind, first.body)
		s.settle()
		s.delay(withoutInquiries)
		s.ends(ResultConflict)
	}},
	{"the shard that commits has its own binding vote on disk", "own-vote-unbound own-binding-in-memory", func(s *story) {
		s.voteUnheard()
		s.lose(recoversAtB)
		s.leave()
		s.shards[shardB].hangs = true
		s.pass(recovered)
		s.delays = func(m message) bool { return m.touches(owner) || withoutInquiries(m) }
		s.losePower(shardB)
		s.delay(withoutInquiries)
		s.ends(ResultConflict)
	}},
	{"a binding vote is reported from disk", "binding-reported-from-memory", func(s *story) {
		s.voteUnheard()
		s.lose(func(m message) bool { return recoversAtB(m) || m.binds() })
		s.leave()
		s.pass(recovered)
		s.shards[shardA].hangs = true
		s.delay(recoversAtB)
		s.delays = func(m message) bool { return m.touches(owner) || withoutInquiries(m) }
		s.losePower(shardA)
		s.delay(withoutInquiries)
		s.ends(ResultConflict)
	}},
	{"a power loss takes a withdrawal that nobody has acted on", "withdrawal-unlocks-at-once withdrawal-reported-from-memory", func(s *story) {
		s.voteUnheard()
		s.lose(func(m message) bool { return m.touches(owner) && m.touches(shardB) })
		s.shards[shardA].hangs = true
		s.leave()
		s.lose(down(owner))
		s.losePower(shardA)
		s.pass(recovered)
		s.ends(ResultCommitted)
	}},
	{"another client concludes nothing from plain votes", "outsider-counts-votes", func(s *story) {
		s.voteUnheard()
		s.lose(down(owner))
		asked := s.call(outsider, func(c *Coordinator, token uint64) { c.Outcome(s.now, token, s.id) })
		s.leave()
		s.lose(nil)
		s.ends(ResultConflict)
		s.want(s.done[asked].Result == ResultConflict, fmt.Sprint("the other client gets ", s.done[asked].Result))
	}},
	{"the secret of a withdrawal aborts no binding vote", "withdrawal-shows-abort-secret", func(s *story) {
		s.voteUnheard()
		s.lose(recoversAtB)
		s.leave()
		s.pass(recovered)
		var overheard twopc.Resolve
		_ = twopc.ResolveBody.Decode(s.sent[slices.IndexFunc(s.sent, message.withdraws)].body, &overheard)
		s.send(outsider, shardA, wire.KindAbort, enc(&twopc.Abort{ID: s.id, Because: shardB, Secret: overheard.Withdraw}))
		s.settle()
		s.ends(ResultCommitted)
	}},
	{"only the coordinator withdraws, and only a participant binds", "anybody-withdraws anybody-binds", func(s *story) {
		s.voteUnheard()
		s.send(outsider, shardA, wire.KindResolve, enc(&twopc.Resolve{ID: s.id, Withdraw: twopc.Secret{1}}))
		s.send(outsider, shardA, wire.KindResolve, enc(&twopc.Resolve{ID: s.id, Bind: true}))
		s.settle()
		vote, _ := s.shards[shardA].state.Find(s.id)
		s.want(vote.Standing == twopc.Withdrawable, "a stranger has changed the vote")
		s.ends(ResultCommitted)
	}},
	{"a copy may lack the withdrawal", "copy-votes-count doubtful-vote-counts", func(s *story) {
		s.voteUnheard()
		copied := len(s.shards[shardA].log)
		s.lose(down(shardB))
		s.leave()
		s.want(s.done[s.caller].Result == ResultConflict, "the withdrawal is not reported")
		s.lose(recoversAtB)
		s.acceptLoss(shardA, copied)
		s.pass(recovered)
		s.ends(ResultConflict)
	}},
	{"its own shard does not count such a vote either", "own-doubt-ignored", func(s *story) {
		s.voteUnheard()
		s.lose(down(owner))
		s.acceptLoss(shardA, len(s.shards[shardA].log))
		s.want(s.committed == "", "the transaction commits")
		s.ends(ResultConflict)
	}},
	{"a copy may even lack the feature level, and have the proposal", "old-copy-binds-proposal", func(s *story) {
		copied := len(s.shards[shardA].log)
		s.sent = nil
		s.voteUnheard()
		proposal := s.sent[slices.IndexFunc(s.sent, func(m message) bool { return m.kind == wire.KindPrepare && m.to == shardA })]
		s.lose(down(shardB))
		s.leave()
		s.lose(down(owner))
		s.shards[shardA].log[1] = s.shards[shardA].log[0] // the copy stays at the first level
		s.restart(shardA, copied, func(state *replicated.State, op wire.Op, _ [][]byte) {
			state.RestoreCopy(op, [][]byte{replicated.Encode(proposal.kind, proposal.body)})
		})
		s.pass(recovered)
		s.ends(ResultConflict)
	}},
	{"a copy may lack that the vote became binding", "doubtful-vote-withdrawn", func(s *story) {
		s.voteUnheard()
		copied := len(s.shards[shardA].log)
		s.lose(recoversAtB)
		s.leave()
		s.pass(recovered)
		s.acceptLoss(shardA, copied)
		s.delay(down(shardB))
		s.ends(ResultCommitted)
	}},
	{"the client does not count a doubtful vote", "doubtful-vote-reported", func(s *story) {
		s.delay(func(m message) bool { return m.from == shardA || withoutInquiries(m) })
		s.begin(shardA, shardB)
		s.acceptLoss(shardA, len(s.shards[shardA].log))
		s.lose(func(m message) bool { return m.kind == wire.KindCommit || withoutInquiries(m) })
		s.pass(soon)
		s.delay(func(m message) bool { return m.kind == wire.KindCommit })
		s.ends(ResultConflict)
	}},
	{"a cold start keeps a reported commit", "cold-start-doubts", func(s *story) {
		s.delay(func(m message) bool { return m.kind == wire.KindCommit })
		s.begin(shardA, shardB)
		s.losePower(shardA)
		s.pass(recovered)
		s.ends(ResultCommitted)
	}},
	{"a shard that has lost the vote starts no retry", "withdrawal-without-session withdrawal-trusts-lost", func(s *story) {
		copied := len(s.shards[shardA].log)
		s.voteUnheard()
		s.lose(recoversAtB)
		s.leave()
		s.pass(recovered)
		s.acceptLoss(shardA, copied)
		s.delay(down(shardB))
		s.delay(nil)
		s.want(s.done[s.caller].Result == ResultCommitted, fmt.Sprint("the caller gets ", s.done[s.caller].Result))
	}},
	{"neither do shards that have forgotten the commit", "withdrawal-trusts-none", func(s *story) {
		s.voteUnheard()
		s.lose(down(owner))
		s.leave()
		s.outlastSessions()
		s.lose(nil)
		s.pass(wire.Second)
		s.want(s.done[s.caller].Result == ResultForgotten, fmt.Sprint("the caller gets ", s.done[s.caller].Result))
	}},
}

// promptWithdrawals are the executions that keep keys locked, or withdraw in vain, if a rule is
// missing.
var promptWithdrawals = []withdrawScenario{
	{"a dead shard locks nothing", "never-withdraws withdrawal-not-settled dead-shard-not-down", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		read := s.await(shardA)
		s.pass(soon)
		done := s.done[s.caller]
		s.want(s.done[read].Result == ResultValues, "the read still waits")
		s.want(done.Outage && done.Cause.Group == shardB, fmt.Sprintf("the caller gets %+v", done))
		s.want(s.isDown(shardB) && !s.isDown(shardA), "the wrong shard counts as down")
		s.ends(ResultConflict)
		s.want(!s.isDown(shardB), "the shard stays down")
	}},
	{"also if nobody waits, but later", "calm-locks-stay calm-withdraws-early", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		s.pass(soon)
		s.want(s.locks(shardA), "it is withdrawn in vain")
		s.pass(soon + soon/2)
		s.want(!s.locks(shardA), "the key stays locked")
	}},
	{"or if the caller leaves", "leaving-keeps-locks", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		s.leave()
		s.want(!s.locks(shardA), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"or if disks hang", "hanging-disks-are-awaited", func(s *story) {
		s.heat(shardC)
		s.shards[shardB].hangs = true
		s.begin(shardA, shardB, shardC)
		s.await(shardA)
		s.pass(soon)
		s.want(s.locks(shardA), "slow disks count as an outage")
		s.pass(soon - 10*wire.Millisecond)
		s.want(!s.locks(shardA), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"the next transaction there does not wait again", "first-withdrawal-delays-second", func(s *story) {
		s.heat(shardC)
		s.shards[shardB].hangs = true
		s.begin(shardA, shardB, shardC)
		s.await(shardA)
		s.pass(soon)
		s.call(owner, func(c *Coordinator, token uint64) {
			c.Commit(s.now, token, Commit{Work: putWork(string(s.key("next", shardA)), string(s.key("next", shardB)), string(s.key("k", shardC)))})
		})
		s.call(outsider, func(c *Coordinator, token uint64) {
			c.Read(s.now, token, txn.KeyRead{Keys: [][]byte{s.key("next", shardA)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		})
		s.pass(soon)
		s.want(s.clients[owner].Stats().Withdrawn == 2, "it is not withdrawn")
	}},
	{"a wait for a turn there ends with the outage as its cause", "queue-hides-outage", func(s *story) {
		ask := func(party int, rank uint64) uint64 {
			keys := turn.Spans{turn.Key(s.key("hot", shardB))}
			part := turn.Part{Shard: shardB, Keys: turn.Keys{Stable: keys, Written: keys}}
			request := turn.Request{Rank: rank, Purpose: turn.ForAttempt, Length: 5 * wire.Second, Parts: []turn.Part{part}}
			return s.call(party, func(c *Coordinator, token uint64) { c.TakeTurn(s.now, token, &request) })
		}
		s.heat(shardC)
		s.shards[shardB].hangs = true
		s.begin(shardA, shardB, shardC)
		s.await(shardA)
		s.pass(2 * soon)
		ask(outsider, 1)
		queued := ask(owner, 2)
		s.clients[owner].Cancel(s.now, queued)
		s.settle()
		cause := s.done[queued].Cause
		s.want(cause.Group == shardB && cause.Reason != txn.ReasonQueued, "it counts as a conflict")
	}},
	{"or if a log is full", "full-log-is-awaited", func(s *story) {
		s.shards[shardB].full = true
		s.begin(shardA, shardB)
		s.await(shardA)
		s.pass(soon)
		s.want(s.locks(shardA), "a short overload counts as an outage")
		s.pass(4 * soon)
		s.want(!s.locks(shardA), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"a wait for a lock does not delay that", "lock-wait-hides-outage", func(s *story) {
		holderIsStuck := func(m message) bool {
			return m.touches(shardC) || withoutInquiries(m) || m.withdraws() && m.from == outsider
		}
		s.write(outsider, "first", shardB, shardC)
		s.delay(holderIsStuck)
		s.write(outsider, "k", shardB, shardC)
		s.begin(shardA, shardB)
		s.pass(soon)
		s.want(s.locks(shardA) && !s.locks(shardB), "the Prepare does not wait at B")
		s.delay(func(m message) bool { return holderIsStuck(m) || m.from == shardB })
		s.await(shardA)
		s.pass(soon)
		s.want(!s.locks(shardA), "the key stays locked")
	}},
	{"or if a shard answers only other requests", "other-answers-excuse", func(s *story) {
		s.delay(func(m message) bool {
			return m.to == shardB && m.kind == wire.KindPrepare || withoutInquiries(m)
		})
		s.begin(shardA, shardB)
		s.await(shardA)
		for i := range 80 {
			s.pass(10 * wire.Millisecond)
			s.write(owner, "other", shardB)
			s.want(i != 20 || s.locks(shardA), "a short delay counts as an outage")
		}
		s.want(!s.locks(shardA), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"a turn ends if a shard answers only other reads", "ignored-turn-waits", func(s *story) {
		s.delay(func(m message) bool {
			var r txn.ReadRequest
			return m.to == shardB && m.kind == wire.KindRead && txn.ReadRequestBody.Decode(m.body, &r) == nil && r.Turn != 0
		})
		request := turn.Request{Rank: 1, Purpose: turn.ForTimestamp, Length: wire.Second, Parts: []turn.Part{{Shard: shardA}, {Shard: shardB}}}
		asked := s.call(owner, func(c *Coordinator, token uint64) { c.TakeTurn(s.now, token, &request) })
		for i := range 30 {
			s.pass(10 * wire.Millisecond)
			s.call(owner, func(c *Coordinator, token uint64) {
				c.Read(s.now, token, txn.KeyRead{Keys: [][]byte{s.key("other", shardB)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
			})
			_, ended := s.done[asked]
			s.want(i != 9 || !ended, "a short delay ends the turn")
			s.want(i != 29 || ended, "the turn stays")
		}
	}},
	{"recovery binds nothing before it has seen all votes", "binds-before-all-votes", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB, shardC)
		s.delay(func(m message) bool { return m.touches(shardB) || m.touches(owner) })
		s.pass(recovered)
		s.leave()
		s.delay(down(shardB))
		s.want(!s.locks(shardA) && !s.locks(shardC), "the healthy shards have bound each other")
		s.ends(ResultConflict)
	}},
	{"an Abort ends a binding vote", "binding-vote-ignores-abort", func(s *story) {
		s.voteUnheard()
		s.lose(func(m message) bool { return recoversAtB(m) || m.binds() })
		s.pass(recovered)
		s.leave()
		s.delay(withoutInquiries)
		s.want(!s.locks(shardB), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"a withdrawal in vain starts recovery", "vain-withdrawal-is-sign-of-life", func(s *story) {
		s.voteUnheard()
		s.lose(func(m message) bool { return recoversAtB(m) || m.binds() })
		s.pass(recovered)
		s.lose(func(m message) bool { return m.touches(shardA) })
		s.elect(shardB)
		s.leave()
		s.delay(func(m message) bool { return m.touches(shardA) && m.touches(owner) })
		s.want(!s.locks(shardB), "both sides wait")
	}},
	{"a new leader ends a withdrawn vote, and asks nobody", "new-leader-keeps-withdrawn", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		s.shards[shardA].hangs = true
		s.leave()
		s.delay(func(m message) bool { return m.touches(shardA) })
		s.elect(shardA)
		s.pass(10 * wire.Millisecond)
		s.want(s.locks(shardA), "the locks end before the disks have the withdrawal")
		s.shards[shardA].hangs = false
		s.settle()
		s.want(!s.locks(shardA), "the key stays locked")
	}},
	{"a withdrawn vote counts as an abort for clients of all releases", "withdrawn-has-own-status", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		s.shards[shardA].hangs = true
		s.leave()
		asked := s.call(outsider, func(c *Coordinator, token uint64) { c.Outcome(s.now, token, s.id) })
		s.shards[shardA].hangs = false
		s.settle()
		s.want(s.done[asked].Result == ResultConflict, fmt.Sprint("another client gets ", s.done[asked].Result))
	}},
	{"the mark passes without the dead shard, which aborts later", "withdrawal-holds-mark", func(s *story) {
		s.voteUnheard()
		s.lose(down(shardB))
		s.leave()
		s.write(owner, "later", shardA)
		_, kept := s.shards[shardA].state.Find(s.id)
		s.want(!kept, "the mark has not passed")
		s.lose(down(owner))
		s.pass(recovered)
		s.want(!s.locks(shardB), "the shard does not abort by itself")
		s.ends(ResultConflict)
	}},
	{"an outage may outlast the sessions", "outage-keeps-session", func(s *story) {
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		for range 4 {
			s.pass(storyLeader.SessionTimeout / 2)
			s.write(outsider, "other", shardA)
		}
		s.lose(nil)
		s.pass(wire.Second)
		retry := s.write(owner, "retry", shardA, shardB)
		s.want(s.done[retry].Result == ResultCommitted, fmt.Sprint("the retry gets ", s.done[retry].Result))
	}},
	{"also if a commit waits for the shard meanwhile", "stuck-commit-keeps-session", func(s *story) {
		s.delay(func(m message) bool { return m.to == shardB && m.kind == wire.KindCommit })
		s.write(owner, "stuck", shardA, shardB)
		s.outlastSessions()
		next := s.write(owner, "next", shardA, shardB)
		s.want(s.done[next].Result == ResultCommitted, fmt.Sprint("the next transaction gets ", s.done[next].Result))
	}},
	{"if an outcome is missing, the next transaction can be retried", "expired-prepare-is-unknown", func(s *story) {
		s.heat(shardB)
		s.delay(func(m message) bool { return m.from == shardB && m.kind == wire.KindTxnReply && m.to == owner })
		s.begin(shardA, shardB)
		s.delay(down(owner))
		s.outlastSessions()
		s.lose(func(m message) bool {
			id, _ := replicated.Identify(replicated.Encode(m.kind, m.body))
			return id == s.id
		})
		next := s.write(owner, "next", shardA, shardB)
		s.want(s.done[next].Result == ResultConflict, fmt.Sprint("the next transaction gets ", s.done[next].Result))
	}},
	{"an idle client probes the last shard", "last-goes-unprobed", func(s *story) {
		s.heat(shardB)
		s.pass(wire.Second)
		s.delay(down(shardB))
		s.begin(shardA, shardB)
		s.await(shardA)
		s.pass(soon)
		s.want(!s.locks(shardA), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"a shard whose disks hang answers no probe", "probe-ignores-disks", func(s *story) {
		s.heat(shardB)
		s.shards[shardB].hangs = true
		s.write(outsider, "other", shardB)
		s.pass(wire.Second)
		s.begin(shardA, shardB)
		s.await(shardA)
		s.pass(2 * soon)
		s.want(!s.locks(shardA), "the key stays locked")
		s.ends(ResultConflict)
	}},
	{"neither a repeated answer nor a read spares it one", "repeated-answer-spares-probe read-spares-probe", func(s *story) {
		s.shards[shardB].hangs = true
		s.write(owner, "other", shardB, shardC)
		s.pass(soon)
		s.heat(shardB)
		for s.sent = nil; !slices.ContainsFunc(s.sent, func(m message) bool { return m.from == shardB && m.kind == wire.KindTxnReply }); {
			s.pass(wire.Millisecond)
		}
		s.call(owner, func(c *Coordinator, token uint64) {
			c.Read(s.now, token, txn.KeyRead{Keys: [][]byte{s.key("free", shardB)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		})
		s.begin(shardA, shardB)
		s.want(s.clients[owner].Stats().Last == 0, "the last Prepare is sent")
	}},
	{"an idle client also probes if it has waited for the other votes", "last-trusts-old-answer", func(s *story) {
		s.heat(shardB)
		s.delay(func(m message) bool { return m.from == shardA })
		s.begin(shardA, shardB)
		s.pass(soon)
		s.delay(down(shardB))
		s.await(shardA)
		s.pass(soon)
		s.want(!s.locks(shardA), "the key stays locked")
	}},
	{"a busy client does not", "last-always-probed", func(s *story) {
		s.heat(shardB)
		s.begin(shardA, shardB)
		s.want(!slices.ContainsFunc(s.sent, func(m message) bool { return m.kind == wire.KindRead }), "it sends a probe")
		s.ends(ResultCommitted)
	}},
	{"a client whose votes are far away shows that it lives", "far-client-seems-dead", func(s *story) {
		s.heat(shardB)
		s.delay(func(m message) bool { return m.to == owner })
		s.begin(shardA, shardB)
		s.pass(soon) // retransmissions become rare
		for range 3 {
			s.sent = nil
			s.pass(times.SignOfLife + 5*wire.Millisecond)
			s.want(slices.ContainsFunc(s.sent, func(m message) bool { return m.to == shardA && m.kind == wire.KindPrepare }), "it is silent")
		}
	}},
	{"a wait for a lock at a live shard is not late", "waiting-prepare-unexplained", func(s *story) {
		s.delay(func(m message) bool { return m.from == outsider && m.kind == wire.KindCommit || withoutInquiries(m) })
		s.write(outsider, "k", shardB, shardC)
		s.begin(shardA, shardB)
		s.pass(3 * soon)
		s.want(s.clients[owner].Stats().Withdrawn == 0, "it is withdrawn")
	}},
	{"an old stall says nothing about the present", "stall-never-fades", func(s *story) {
		s.delay(down(shardB))
		read := func(c *Coordinator, token uint64) {
			c.Read(s.now, token, txn.KeyRead{Keys: [][]byte{s.key("k", shardB)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		}
		unanswered := s.call(owner, read)
		s.pass(soon)
		s.clients[owner].Cancel(s.now, unanswered)
		s.pass(wire.Second)
		s.call(owner, read)
		_, isDown := s.clients[owner].Down(s.now, ClassRead, shardB)
		s.want(!isDown, "the shard counts as down at once")
	}},
	{"each retry at a slow shard waits longer", "patience-stays", func(s *story) {
		for range maxStrikes + 1 {
			s.delay(down(shardB))
			s.begin(shardA, shardB)
			s.await(shardA)
			s.pass(600 * wire.Millisecond)
			s.delay(nil)
			if s.done[s.caller].Result == ResultCommitted {
				return
			}
			s.aborted = ""
		}
		panic("no retry commits")
	}},
	{"a frozen vote is settled at once", "frozen-vote-waits", func(s *story) {
		s.delay(func(m message) bool { return m.kind == wire.KindCommit })
		s.begin(shardA, shardB)
		s.losePower(shardA)
		s.want(!s.locks(shardA) && !s.locks(shardB), "the keys stay locked")
		s.ends(ResultCommitted)
	}},
	{"a call at a key that stays locked names the shard that is down", "stranded-unnamed stranded-recovers-late", func(s *story) {
		s.heat(shardB)
		s.voteUnheard()
		s.lose(down(shardB))
		read := s.await(shardA)
		s.pass(2 * soon)
		s.clients[outsider].Cancel(s.now, read)
		s.settle()
		cause := s.done[read].Cause
		s.want(cause.Reason == txn.ReasonStranded && cause.Group == shardB, fmt.Sprint("the read blames ", cause))
	}},
	{"also if its disks hang", "hanging-disks-unnamed", func(s *story) {
		s.shards[shardB].hangs = true
		s.begin(shardA, shardB)
		s.await(shardA)
		s.pass(2 * wire.Second)
		write := s.write(outsider, "k", shardA)
		cause := s.done[write].Cause
		s.want(cause.Reason == txn.ReasonStranded && cause.Group == shardB, fmt.Sprint("the write blames ", cause))
	}},
}

func (s *story) isDown(shard wire.ShardID) bool {
	_, down := s.clients[owner].Down(s.now, ClassWrite, shard)
	return down
}

// outlastSessions lets the client's sessions expire. Writes make the clocks of the shards advance.
func (s *story) outlastSessions() {
	for range 4 {
		s.pass(storyLeader.SessionTimeout / 2)
		s.write(outsider, "other", shardA, shardB)
	}
}

// elect gives a shard a new leader.
func (s *story) elect(g int) {
	s.shards[g].Follow(0)
	s.shards[g].Lead(s.now, 0)
}

func TestWithdrawals(t *testing.T) {
	for _, w := range slices.Concat(safeWithdrawals, promptWithdrawals) {
		if wrong := w.wrong(); wrong != "" {
			t.Errorf("%s: %s", w.name, wrong)
		}
	}
}
