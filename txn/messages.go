package txn

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// ValidateRequest asks a leader whether everything that a read-only transaction has read is still
// valid: the versions are unchanged, and no prepared transaction writes them. The leader confirms
// its leadership first. The client must send the request only after all reads of the transaction
// have returned, on all shards.
type ValidateRequest struct {
	Nonce uint64
	Work  Work // without writes and requirements
	// Ownership, Asks and Restore are the same as in [Envelope].
	Ownership wire.Op
	Asks      bool
	Restore   uint64
	// Interim means that the transaction goes on, and keeps its reservation.
	Interim bool
	// After delays a valid answer until the shard's clock has reached that time. The leader ignores
	// a time that is too far ahead of its wall clocks.
	After Timestamp
	// Until asks for how long the reads were valid. The answer is then always Valid, and its Clock
	// is the end of that time, or 0 if the shard cannot tell.
	Until bool
}

// ValidateReply answers a [ValidateRequest]. If Valid is false, Key is a key that has changed.
type ValidateReply struct {
	Nonce uint64
	Valid bool
	Key   []byte
	Terms []byte // see [ReadReply]
	// Clock is the shard's, in the answer to an Interim request.
	Clock Timestamp
}

// OpenSession is a command that opens a session of the client at a shard. First is above every
// sequence number that the client has used, and becomes the session's low-water mark.
type OpenSession struct {
	Client ClientID
	First  uint64
	// DeletesOnly: the client wants to delete one key at a time. If the shard has no other session
	// left, it accepts a reserved one, which admits nothing else.
	DeletesOnly bool
	// Host is the client's host. The leader sets it.
	Host string
	// Credential is the client's, and 0 for the user "default". The session belongs to it. Client
	// must be the result of [ClientOf] for it and Salt.
	Credential wire.CredentialID
	Salt       uint64
}

// SessionReply returns the op that opened the session. Every request of the session contains it.
type SessionReply struct {
	Client  ClientID
	First   uint64
	Session wire.Op
	// Generation is the shard's generation.
	Generation wire.Generation
	// Reserved: the session admits only transactions that delete one key.
	Reserved bool
	// Level is the feature level of the shard. It may rise during the session.
	Level wire.Level
}

// EndSession is a command that closes a session, so that the shard need not wait until it expires.
// The reply is always StatusExpired, because the session is not open afterwards. A client sends it
// only when it has no requests in flight at the shard, nor a copy of the OpenSession.
type EndSession struct {
	Client ClientID
	// First and Session identify the session: the number with which it was opened, and the op that
	// opened it.
	First   uint64
	Session wire.Op
	// LowWater is the client's last one, see [Submit].
	LowWater uint64
	// Credential comes from the session.
	Credential wire.CredentialID
}

// Submit is a command with a transaction on a single shard. The shard validates and applies it in
// one step. A client that retransmits it must send the same bytes.
type Submit struct {
	ID      ID
	Session wire.Op
	// LowWater is the client's low-water mark. The outcomes of all transactions with lower sequence
	// numbers are applied on all shards and known to the client. The shards may forget them.
	LowWater uint64
	Work     Work
	// After is the latest commit timestamp that the client has seen. The transaction gets a later
	// one, unless that is far ahead of the shard's clocks. With Stamped, the leader refuses it
	// then.
	After   Timestamp
	Stamped bool
	// FullQuorum: the client may have sent the transaction to all replicas, and waits for
	// [wire.FastFollowers] followers before it decides on the fast path.
	FullQuorum bool
	// Parts describe the parts of a merged transaction. They are not encoded if they are empty.
	Parts Parts
	// Credential comes from the session. The transaction needs its permissions.
	Credential wire.CredentialID
	// Ownership is the same as in [Envelope]. Turn is the rank of the transaction's turn, or 0. The
	// log ignores it.
	Ownership wire.Op
	Turn      uint64
	// Unfinished is the number of the last transaction at this shard that LowWater has passed
	// although it is not finished, or 0. The shard keeps the commits up to it for the other
	// participants.
	Unfinished uint64
}

// Status is the state of a transaction at a shard.
type Status uint8

// A shard reports only what is chosen in its log.
const (
	// StatusNone: the shard has no record of the ID and will never have one, because the ID is
	// below the client's low-water mark.
	StatusNone Status = iota + 1
	// StatusYes: prepared. The vote is yes. Only the coordinator can take it back.
	StatusYes
	// StatusNo: validation failed, so the vote is no. Key is the key that caused it.
	StatusNo
	// StatusRefused: the log contains a refusal, so the shard will never prepare this ID.
	StatusRefused
	// StatusCommitted: the transaction was committed and is applied here.
	StatusCommitted
	// StatusAborted: the transaction was aborted.
	StatusAborted
	// StatusExpired: the session in the request is not open here. The shard does not know what
	// became of the transaction.
	StatusExpired
	// StatusMismatch: the ID was used before with another content. Nothing was changed.
	StatusMismatch
	// StatusFull: the command was rejected because of a limit in the log (sessions). Nothing was
	// changed.
	StatusFull
	// StatusLost: the shard has lost its data since the transaction began. It has no record of the
	// transaction, and cannot know whether it had one. In a reply to a Commit: another shard has
	// lost its data, and the transaction was given up.
	StatusLost
)

var statusNames = [...]string{"", "none", "yes", "no", "refused", "committed", "aborted", "expired", "mismatch", "full", "lost"}

func (s Status) String() string {
	if int(s) < len(statusNames) && s > 0 {
		return statusNames[s]
	}
	return fmt.Sprintf("Status(%d)", uint8(s))
}

// TxnReply returns the status of a transaction in a shard's log.
type TxnReply struct {
	ID     ID
	Status Status
	// Time is the timestamp of the vote (StatusYes) or of the commit (StatusCommitted).
	Time Timestamp
	// Key is the key for which validation failed (StatusNo).
	Key []byte
	// Early: the leader replies early to proposals.
	Early bool
	// Level is the feature level of the shard.
	Level wire.Level
	// Failure is why an operation could not be executed (StatusNo). It is 0 if the validation
	// failed.
	Failure Failure
	// Sums are the results of all additions, in the order of the writes (StatusYes and
	// StatusCommitted).
	Sums []int64
	// Awaited: a request waits for the outcome of the transaction (StatusYes).
	Awaited bool
	// Provisional: a power loss can still take this vote (StatusYes, StatusNo, and StatusCommitted
	// of the last participant). The caller may learn what follows from it, and other shards may
	// not. The final vote follows.
	Provisional bool
	// Denial is a text that names the user and what it may not do ([FailureDenied]).
	Denial []byte
	// Blocked: only a lock or a turn on Key was in the way (StatusNo and StatusRefused). The same
	// work may succeed later, under a new ID.
	Blocked bool
	// Saves is the time that an early reply saves if nothing waits in a queue, or 0 if it is
	// unknown.
	Saves wire.Duration
	// Hot is a key that a Prepare writes, and that several transactions want to write at a time.
	Hot []byte
	// Stranded: the transaction that has locked Key waits for the shard Awaits, which does not
	// serve (with Blocked).
	Stranded bool
	Awaits   wire.ShardID
	// Applied is an op that the shard has applied, and that includes the commit (StatusCommitted).
	Applied wire.Op
}

// EarlyReply is what a leader says about a proposal when the log has its entry, and before the
// entry is chosen. Status is what the log will say if the entry is chosen. After StatusNo that is
// certain. Other results are certain if enough followers have recorded the proposal, see package
// tapir.
type EarlyReply struct {
	ID ID
	// Hash is the hash of the proposal.
	Hash   uint64
	Status Status
	Key    []byte // see [TxnReply]
	// View is the leader's view, and Incarnations has the incarnations of all members of its shard.
	View         wire.View
	Incarnations []wire.Incarnation
	// Time is the latest timestamp that this leader's log can give to the commit or the vote. The
	// client's next commits come after it.
	Time Timestamp
}

// Reason tells why a replica has refused a request. A refusal is not a vote: nothing was logged.
type Reason uint8

const (
	// ReasonNotLeader: ask the leader of View.
	ReasonNotLeader Reason = iota + 1
	// ReasonNotReady: the replica is the leader of View, but does not serve yet. Ask again.
	ReasonNotReady
	// ReasonOverloaded: a queue is full. Back off.
	ReasonOverloaded
	// ReasonWaited: the request has waited too long for the outcome of another transaction.
	ReasonWaited
	// ReasonWrongShard: a key does not belong to this shard, or its slots have changed.
	ReasonWrongShard
	// ReasonTooLarge: a key, value or transaction exceeds a limit. Detail names it.
	ReasonTooLarge
	// ReasonMalformed: the body cannot be decoded. Detail has the error.
	ReasonMalformed
	// ReasonTooOld: the versions of the requested time are collected. Detail has the oldest
	// available time.
	ReasonTooOld
	// ReasonClock: the shard's clock was ahead, so the shard does not know its state at a time of
	// day. Or a stamp in the request is far ahead of the shard's clocks.
	ReasonClock
	// ReasonUnproven: the outcome does not prove that it comes from the coordinator of the
	// transaction.
	ReasonUnproven
	// ReasonOutOfMemory: a node has no room for more data, in its memory or on its disk. Detail
	// names the node and what to do.
	// Retrying does not help, but deleting data does.
	ReasonOutOfMemory
	// ReasonDataLoss: the shard has lost its data. It stays closed until a replica with the data is
	// back, or an operator decides.
	ReasonDataLoss
	// ReasonDenied: the user lacks the right, or its credential is revoked. Detail names the user
	// and the key.
	ReasonDenied
	// ReasonQueued: the request waits for its turn, and its answer follows. Back off.
	ReasonQueued
	// ReasonLocked: the request waits for the locks of another transaction, and its answer follows.
	// Back off.
	ReasonLocked
	// ReasonStranded: the same, but that transaction waits for Shard, which does not serve.
	ReasonStranded
	// ReasonRestoring: a restore has closed the shard to other clients.
	ReasonRestoring
	// Reasons is higher than the reasons before ReasonDenied. It is the length of exported arrays,
	// so it cannot grow.
	Reasons = ReasonDenied
)

var reasonNames = [...]string{"", "not the leader", "leader not ready", "overloaded", "waited too long for another transaction", "wrong shard", "too large", "malformed", "too old", "clock was ahead", "unproven", "out of memory or disk space",
	"closed: start all nodes of the shard; if that does not help, run `anode recover` on one of them", "denied", "older transactions go first", "a key is locked", "it does not serve", "closed"}

func (r Reason) String() string {
	if int(r) < len(reasonNames) && r > 0 {
		return reasonNames[r]
	}
	return fmt.Sprintf("Reason(%d)", uint8(r))
}

// Refusal answers a request that was refused.
type Refusal struct {
	// Kind, and Nonce or ID, are copied from the request.
	Kind   wire.Kind
	Nonce  uint64
	ID     ID
	Reason Reason
	View   wire.View
	Shard  uint32
	Detail string
	// AnswerBytes is the size of the answer to a read that was wrongly called small, or 0.
	AnswerBytes uint32
}

// Message bodies.
var (
	TopologyRequestBody = wire.Define[TopologyRequest](wire.KindTopology)
	TopologyReplyBody   = wire.Define[TopologyReply](wire.KindTopologyReply)
	ReadRequestBody     = codec.Define(wire.KindRead, (*ReadRequest).fields)
	ReadReplyBody       = codec.Define(wire.KindReadReply, (*ReadReply).fields)
	ValidateRequestBody = codec.Define(wire.KindValidate, (*ValidateRequest).fields)
	ValidateReplyBody   = codec.Define(wire.KindValidateReply, (*ValidateReply).fields)
	OpenSessionBody     = wire.DefineWithTail[OpenSession](wire.KindOpenSession, 2)
	SessionReplyBody    = wire.Define[SessionReply](wire.KindSessionReply)
	EndSessionBody      = wire.DefineWithTail[EndSession](wire.KindEndSession, 1)
	SubmitBody          = codec.Define(wire.KindSubmit, (*Submit).fields)
	TxnReplyBody        = codec.Define(wire.KindTxnReply, (*TxnReply).fields)
	RefusalBody         = wire.DefineWithTail[Refusal](wire.KindRefusal, 1)
	EarlyReplyBody      = wire.Define[EarlyReply](wire.KindEarly)
)
