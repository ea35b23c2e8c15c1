package twopc

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
)

// Member identifies a participant of a transaction: the shard, its generation as the client knows
// it, and the op that opened the client's session there.
type Member struct {
	Shard      wire.ShardID
	Generation wire.Generation
	Session    wire.Op
}

// Prepare is a command that validates a transaction, locks its keys, and votes. All copies of it
// are equal.
type Prepare struct {
	ID       txn.ID
	LowWater uint64 // the client's low-water mark, see txn.Submit
	// Members are all participants, in ascending order of shard.
	Members []Member
	Work    txn.Work
	// Secrets are the hashes of the secrets that prove the outcome.
	Secrets SecretHashes
	// After and Stamped are the same as in [txn.Submit].
	After   txn.Timestamp
	Stamped bool
	// Provisional asks for the vote before it is on disk, see [txn.TxnReply]. It implies
	// [txn.Submit.FullQuorum].
	Provisional bool
	// Parts and Credential are the same as in [txn.Submit].
	Parts      txn.Parts
	Credential wire.CredentialID
	// Ownership, Turn and Unfinished are the same as in [txn.Submit].
	Ownership  wire.Op
	Turn       uint64
	Unfinished uint64
	// Last, if not 0, says that all other participants have a yes on disk, and is the time of the
	// latest one. The shard then commits at once, if it can do so at a later time.
	Last txn.Timestamp
	// Awaited says that a request waits for the locks of those others. The log ignores it.
	Awaited bool
	// Withdrawal, if not zero, is the hash of the secret that withdraws a yes, see [Resolve].
	Withdrawal SecretHash
}

// Commit is a command that commits a prepared transaction. All participants have voted yes.
type Commit struct {
	ID   txn.ID
	Time txn.Timestamp // the largest timestamp of the votes
	// Secret is the transaction's commit secret. The coordinator sends it only after the logs of
	// all participants contain their votes.
	Secret Secret
	// Credential comes from the session.
	Credential wire.CredentialID
}

// Abort is a command that aborts a transaction. Because names a participant whose log contains a
// no, a refusal or a withdrawal. There is no other reason to abort.
type Abort struct {
	ID      txn.ID
	Because wire.ShardID
	// Secret is the transaction's abort secret.
	Secret Secret
	// Credential comes from the session.
	Credential wire.CredentialID
}

// Resolve is a command that asks for the status of a transaction. If the shard has no record of it,
// the command records a refusal, so that the status is final.
type Resolve struct {
	ID      txn.ID
	Session wire.Op
	// Freeze is only for leaders. It says that a participant has lost its data and that the other
	// participants decide. If the transaction is prepared here, it no longer accepts an outcome
	// from the coordinator.
	Freeze bool
	// Credential comes from the session, if Session is set. Otherwise another client asks, and it
	// must be one of the same user or of an admin.
	Credential wire.CredentialID
	// Ownership is the same as in [txn.Envelope]. It counts only if another client asks.
	Ownership wire.Op
	// Undecidable comes from a coordinator that cannot decide, because a participant has lost its
	// data or is down. The leader starts transaction recovery at once. The log ignores it.
	Undecidable bool
	// Bind is only for leaders. It says that all participants have voted yes, and makes a yes
	// [Binding] if it is [Withdrawable].
	Bind bool
	// Withdraw, if not zero, is the secret of [Prepare.Withdrawal]. It makes a yes [Withdrawn] if
	// it is [Withdrawable].
	Withdraw Secret
}

// Settle is a command of leaders. It ends a prepared transaction after transaction recovery. It has
// no effect if the transaction has ended.
type Settle struct {
	ID     txn.ID
	Commit bool
	Time   txn.Timestamp // of a commit: the largest timestamp of the votes
	// Because is the participant whose log determined the outcome.
	Because wire.ShardID
	// Frozen says that all participants that hold the transaction had frozen it before. Only such a
	// command ends a frozen transaction.
	Frozen bool
}

// Forget is a command of leaders. It removes the record of a commit that all participants have
// applied.
type Forget struct{ ID txn.ID }

// Expire is a command of leaders. It closes the session of a client that was silent for too long.
// It has no effect if the session was used after Used.
type Expire struct {
	Client  txn.ClientID
	Session wire.Op
	Used    txn.Timestamp
}

// Inquiry asks the leader of another participant for the status of a transaction. If there is no
// record, it has the same effect as [Resolve].
type Inquiry struct {
	// Of is the shard that is asked. Generation and Session are those that the transaction names
	// for it.
	Of         wire.ShardID
	Generation wire.Generation
	Session    wire.Op
	ID         txn.ID
	Freeze     bool // see [Resolve]
	// Credential comes from the session.
	Credential wire.CredentialID
	Bind       bool // see [Resolve]
}

// InquiryReply answers an [Inquiry]. It contains either the status or the reason of a refusal.
type InquiryReply struct {
	ID     txn.ID
	Status txn.Status
	Time   txn.Timestamp
	Reason txn.Reason
	View   wire.View
	// Frozen says that the transaction is prepared and frozen, see [Resolve].
	Frozen bool
	// Late says that the vote was not on disk when the question came. So the coordinator may have
	// been waiting for it.
	Late bool
	// Standing qualifies a yes. A withdrawn one is reported as aborted.
	Standing Standing
}

// Collect is a command of leaders. It removes versions of keys that were replaced before Below, the
// oldest first, and at most a fixed number of them.
type Collect struct{ Below txn.Timestamp }

// Sweep is a command of leaders. It deletes keys that expire at or before Until, the earliest
// first, and at most a fixed number of them.
type Sweep struct {
	Until txn.Timestamp
	// Shift is the sum of the steps of the wall clocks that the leader had applied.
	Shift txn.Timestamp
	// Spared is empty, or an encoded list of [txn.Range] in ascending order. From [feature.Turns]
	// on, their keys stay.
	Spared string
	// Only is empty, or an encoded list of keys. From feature level 16 on, all others stay.
	Only string
}

// Advance is a command of leaders. It advances the clock of the log.
type Advance struct {
	// To is a time that a watch needs, or 0. The clock passes it, unless it is far ahead.
	To txn.Timestamp
	// Watched means that a client watches the shard. Replicas keep their full history from then on.
	Watched bool
	// Durable, if not 0, says that each [Prepare] with Last up to that time is on f+1 disks.
	Durable txn.Timestamp
}

// Level is a command of leaders. It raises the feature level of the shard to To.
type Level struct{ To wire.Level }

// Never is a time after all others.
const Never = txn.Timestamp(math.MaxInt64)

// RollbackInquiry is a question of a shard that has lost the end of its log. It asks the leader of
// another shard what that one has lost, and how far it rolls back. See txn/leader/rollback.
type RollbackInquiry struct {
	// Of is the shard that is asked. Generation is the generation of the shard that asks.
	Of         wire.ShardID
	Generation wire.Generation
	Round      uint32
}

// RollbackReply answers a [RollbackInquiry]. It contains either the reason of a refusal or the
// other fields.
type RollbackReply struct {
	// Asked and Round echo the generation and the round in the question.
	Asked  wire.Generation
	Round  uint32
	Reason txn.Reason
	View   wire.View
	// Generation is the generation of the shard that answers.
	Generation wire.Generation
	// Losses are what the shard has lost. The last one can change until its cut is final.
	Losses []Loss
	// Level is the feature level on the shard's disks, if the question was for that.
	Level wire.Level
}

// Loss is what a shard knows about a loss of the end of its log.
type Loss struct {
	// Generation is the one that began afterwards.
	Generation wire.Generation
	// End is the clock at the end of the log that was left. Prepared are the transactions that were
	// prepared then, in the answer to round 0.
	End      txn.Timestamp
	Prepared []Vote
	// Cut is the time from which on the shard rolls back, by what it knew in this round. [Never]
	// means that it does not.
	Cut txn.Timestamp
}

// Vote is a transaction with the time of a vote or of a commit.
type Vote struct {
	ID   txn.ID
	Time txn.Timestamp
}

// Rollback is a command of leaders. It removes what was committed or prepared at or after the last
// of Cuts. A shard writes it once after each loss of data, before it serves. Cuts are its answers
// to the rounds of [RollbackInquiry].
type Rollback struct {
	Cuts []txn.Timestamp
	// Split counts the transactions of which a part remains, because it cannot be rolled back.
	Split uint64
}

// The encodings of the messages. A [txn.TxnReply] answers the inquiries of clients.
var (
	PrepareBody      = codec.Define(wire.KindPrepare, (*Prepare).fields)
	CommitBody       = codec.Define(wire.KindCommit, (*Commit).fields)
	AbortBody        = wire.DefineWithTail[Abort](wire.KindAbort, 1)
	ResolveBody      = codec.Define(wire.KindResolve, (*Resolve).fields)
	SettleBody       = wire.Define[Settle](wire.KindSettle)
	ForgetBody       = wire.Define[Forget](wire.KindForget)
	ExpireBody       = wire.Define[Expire](wire.KindExpire)
	InquiryBody      = wire.DefineWithTail[Inquiry](wire.KindInquiry, 2)
	InquiryReplyBody = wire.DefineWithTail[InquiryReply](wire.KindInquiryReply, 1)
	CollectBody      = wire.Define[Collect](wire.KindCollect)
	SweepBody        = wire.DefineWithTail[Sweep](wire.KindSweep, 1)
	AdvanceBody      = wire.DefineWithTail[Advance](wire.KindAdvance, 1)
	LevelBody        = wire.Define[Level](wire.KindLevel)

	RollbackInquiryBody = wire.Define[RollbackInquiry](wire.KindRollbackInquiry)
	RollbackReplyBody   = wire.DefineWithTail[RollbackReply](wire.KindRollbackReply, 1)
	RollbackBody        = wire.Define[Rollback](wire.KindRollback)
)
