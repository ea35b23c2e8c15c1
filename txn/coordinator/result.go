package coordinator

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
	"github.com/anodekv/anode/txn/route"
)

// These types of package route are part of the coordinator's interface.
type (
	// Target is one replica of one shard.
	Target = route.Target
	// Outgoing is a request to be sent.
	Outgoing = route.Outgoing
	// Cause is the last obstacle that an operation met.
	Cause = route.Cause
)

// Ready is what a [Coordinator] wants done.
type Ready struct {
	Done []Completion
	Send []Outgoing
	// AskMetadata tells the owner to ask all nodes for the cluster metadata: a shard has other
	// members or slots, or has not answered for a while. It is set only with [Config.Epoch], or
	// after [Coordinator.SetLayout].
	AskMetadata bool
}

// Result is how an operation ended.
type Result uint8

// The results of operations.
const (
	// ResultValues is the result of a read, whose values are in the order of the keys, or of a
	// scan.
	ResultValues Result = iota + 1
	// ResultCommitted means that the transaction is committed or, if it only read, valid.
	ResultCommitted
	// ResultConflict means that the transaction is aborted. None of its writes is ever applied.
	ResultConflict
	// ResultFailed means that an operation could not be executed, see Failure. The transaction is
	// aborted.
	ResultFailed
	// ResultUnknown means that the transaction may have committed or may still commit.
	ResultUnknown
	// ResultCancelled means that the caller cancelled before anything was sent that has an effect.
	ResultCancelled
	// ResultOverloaded means that a limit of this client refused the operation. Nothing was sent.
	ResultOverloaded
	// ResultRejected means that the shard will never accept the request. Cause.Reason is
	// WrongShard, TooLarge, Malformed, TooOld, Clock, OutOfMemory, DataLoss or Denied. None of its
	// writes is ever applied.
	ResultRejected
	// ResultMismatch means that the transaction's ID was used before with other content: there is a
	// bug, or two clients have the same ID.
	ResultMismatch
	// ResultForgotten is only for [Coordinator.Outcome]. The transaction has ended, and no shard
	// knows any more whether it committed.
	ResultForgotten
	// ResultMoved means that the operation had no effect, because slots have moved. Retry it at
	// once with [Coordinator.Layout]. The coordinator has done the waiting.
	ResultMoved
)

var resultNames = [...]string{"", "values", "committed", "conflict", "failed", "unknown", "cancelled", "overloaded", "rejected", "mismatch", "forgotten", "moved"}

func (r Result) String() string {
	if int(r) < len(resultNames) && r > 0 {
		return resultNames[r]
	}
	return fmt.Sprintf("Result(%d)", uint8(r))
}

// Completion is the end of an operation.
type Completion struct {
	Token  uint64
	Result Result
	// ID identifies the transaction, if it was sent. Reads and read-only transactions have none.
	ID txn.ID
	// Shard is where the operation has failed, if that is known.
	Shard wire.ShardID
	// Cause is the last obstacle that the operation met, whatever its result.
	Cause Cause
	// Outage means that nothing was applied because Shard does not serve. The same work can be sent
	// again when [Coordinator.Down] allows it.
	Outage bool
	// AnswerBytes is the size of an answer for which a leader had no room, with [ResultOverloaded].
	AnswerBytes int

	ReadResult
	CommitResult
	// Watch is nil for most operations.
	Watch *Watched
}

// ReadResult is what a read or a scan has found. It is set only with [ResultValues].
type ReadResult struct {
	// Values has one value for each key, in the order of the keys. The list is reused after the
	// next call of Ready.
	Values []txn.Value
	// Uncommitted has the indices of the Values that are only announced, and may never be
	// committed. Only reads in a pipelined turn get those.
	Uncommitted []int
	// Pages is the result of a scan, in the order of the requested pages.
	Pages []txn.ScanReply

	// Consistent means that all Values or Pages were current at one instant during a linearizable
	// read. A transaction that does nothing else needs no validation. For a shared read it means
	// that no value has changed since the read began.
	Consistent bool
	// Window says when the Values or Pages were true. A transaction that only reads needs no
	// validation if the spans of its windows have an instant in common.
	Window fastpath.Window
	// Doubt is set after a read with ConfirmLater. Consistent and the To of the Window hold only if
	// [Config.Doubts] confirms it.
	Doubt fastpath.Doubt
	// Reserved means that other reads for update wait for this transaction to commit or validate.
	Reserved bool

	// Skipped and Known are for a shared read. Skipped has the bit 1<<i if value i is missing. A
	// version of the op Known or an earlier one was current when the read began.
	Skipped uint64
	Known   wire.Op
}

// CommitResult has the details of a transaction's outcome.
type CommitResult struct {
	// Time is the commit timestamp.
	Time txn.Timestamp
	// Sums are the results of the additions: by shard, and then in the order of the writes.
	Sums []int64
	// Part is the number of the caller's part in a merged transaction. Its owner sets it.
	Part int
	// Key is where a conflict was found, if that is known, or where an operation has failed.
	Key     []byte
	Failure txn.Failure
	// Blocked is the same as in [txn.TxnReply].
	Blocked bool
}

// Ignored is the reason why the coordinator ignored a message.
type Ignored uint8

// All reasons but the last two are normal in a network that duplicates and reorders messages.
const (
	// IgnoredLate means that the request was answered before.
	IgnoredLate Ignored = iota
	// IgnoredStale means that a refusal belongs to an earlier request of the transaction, or to a
	// copy that was sent elsewhere.
	IgnoredStale
	// IgnoredDuplicate means that the participant has sent an answer again. A vote counts once.
	IgnoredDuplicate
	// IgnoredStranger means that the message is for another client, or that its sender does not
	// take part in the transaction.
	IgnoredStranger
	// IgnoredMalformed means that the body is invalid or does not fit the request.
	IgnoredMalformed
	// IgnoredContradiction means that a participant reports another outcome than the decided one.
	// It shows a bug in the protocol.
	IgnoredContradiction
	ignoredCount
)

var ignoredNames = [ignoredCount]string{"late", "stale", "duplicate", "stranger", "malformed", "contradiction"}

func (i Ignored) String() string { return ignoredNames[i] }

// Stats counts the messages of a coordinator.
type Stats struct {
	route.Stats
	// Proposed counts the transactions that were sent to all replicas, and Early those of them that
	// were reported as committed before the logs had decided.
	Proposed, FastCommits uint64
	// FastReads counts the reads that followers have confirmed to this client, and SlowReads the
	// other reads of the present: one for each request, or for each key of a shared one.
	FastReads, SlowReads uint64
	// CachedReads counts those among both that the kernel of a leader has answered.
	CachedReads uint64
	// Last counts the transactions that their last participant was asked to commit at once.
	Last uint64
	// Withdrawn counts the transactions whose votes the coordinator has asked back.
	Withdrawn uint64
	// Delayed counts the transactions whose Commits could wait for later requests.
	Delayed uint64
	// Ticks and Readies count the calls of [Coordinator.Tick] and [Coordinator.Ready].
	Ticks, Readies uint64
	// Ignored counts ignored messages by reason. Its index is an [Ignored].
	Ignored [ignoredCount]uint64
}

func (c *Coordinator) ignore(why Ignored) { c.stats.Ignored[why]++ }
