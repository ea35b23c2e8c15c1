package wire

import "fmt"

// Kind is the type of a frame. The numbers are part of the protocol and are never reused. The
// kernel programs know some of them.
type Kind uint8

// Messages between replicas of one shard. Package paxos defines their bodies.
const (
	// KindAccept carries one log entry from the leader. It is alone in its datagram.
	KindAccept Kind = 1
	// KindAccepted acknowledges every op up to Header.Op in Header.View. It has no body.
	KindAccepted Kind = 2
	// KindGap tells the leader that the entries after Header.Op are missing. It has no body.
	KindGap          Kind = 3
	KindHeartbeat    Kind = 4
	KindEcho         Kind = 5
	KindAsk          Kind = 6
	KindAnswer       Kind = 7
	KindSuspect      Kind = 8
	KindViewChange   Kind = 9
	KindNewView      Kind = 10
	KindFetch        Kind = 11
	KindEntries      Kind = 12
	KindRecover      Kind = 13
	KindRecoverReply Kind = 14
	KindForm         Kind = 15
	KindFormReply    Kind = 16
	// KindSnapshot carries a part of the snapshot at Header.Op.
	KindSnapshot Kind = 19
	// KindReadIndexProbe asks a follower whether its status is still Normal in Header.View.
	// KindReadIndexReply confirms it. Neither has a body; Header.Chosen is a nonce.
	KindReadIndexProbe Kind = 20
	KindReadIndexReply Kind = 21
	// KindForward carries a command that a follower has recorded, and that its leader's log lacks.
	// The body is the command as it would stand in the log.
	KindForward Kind = 22
	// KindNotice describes its sender to a replica that may belong to another configuration, or to
	// none. It is sent only for a change of members or of the leader.
	KindNotice Kind = 23
)

// Messages between replicas of different shards, about transactions in which both shards take part.
// Package txn/twopc defines their bodies. Header.Shard is the sender's shard.
const (
	KindInquiry      Kind = 32
	KindInquiryReply Kind = 33
	// KindRollbackInquiry asks what another shard has lost, and how far it rolls back.
	KindRollbackInquiry Kind = 34
	KindRollbackReply   Kind = 35
	// KindLoad carries keys of slots that move. KindSurvey asks which slots another shard has. Both
	// are also commands. Package txn/move defines their bodies.
	KindLoad        Kind = 36
	KindLoadReply   Kind = 37
	KindSurvey      Kind = 38
	KindSurveyReply Kind = 39
)

// Commands that only a leader writes into its log; they are never sent as frames. Package txn/twopc
// defines their bodies.
const (
	KindSettle Kind = 40
	KindForget Kind = 41
	KindExpire Kind = 42
	// KindCollect removes old versions, KindAdvance advances the hybrid logical clock.
	KindCollect Kind = 43
	KindAdvance Kind = 44
	// KindLevel raises the feature level of the shard.
	KindLevel Kind = 45
	// KindRollback removes the newest transactions after a loss of data.
	KindRollback Kind = 46
	// KindSweep deletes keys that have expired.
	KindSweep Kind = 47
	// These are about slots and shards. Package txn/move defines their bodies.
	KindMove     Kind = 52
	KindPurge    Kind = 53
	KindOwn      Kind = 54
	KindAddShard Kind = 55
)

// Messages between the base ports of nodes, authenticated with the keys of the key file. Their
// bodies carry the cluster metadata, and are optional; package shard/server defines them.
const (
	// KindBootstrap asks another node for the bootstrap number of the cluster. Header.Op is a
	// nonce. Header.View is 1 if the sender will not draw a number itself.
	KindBootstrap Kind = 48
	// KindBootstrapReply echoes the nonce. Header.Chosen is the bootstrap number, or 0 if the node
	// does not know it. Header.View identifies the run of the node's process.
	KindBootstrapReply Kind = 49
	// KindRecords asks for the user records after the ID in Header.Op, unless all of them have the
	// digest in Header.View. KindRecordsReply echoes the ID, and has the digest and some records.
	// Header.Chosen is the bootstrap number.
	KindRecords      Kind = 50
	KindRecordsReply Kind = 51
)

// Requests of clients. Packages txn and txn/twopc define their bodies. The kinds from
// KindOpenSession to KindResolve, and KindEndSession, are also the kinds of commands in the log.
const (
	// KindTopology asks a node for the layout of its cluster, at the base port. Header.View is a
	// nonce. The reply echoes it, and its Header.Op is the cluster's bootstrap number, or 0 if
	// there is none yet. It is 0, and Header.Incarnation is 1, if most nodes have another number
	// than this one. If the question has the number in its Header.Op, the reply may lack its body.
	// Header.Shard of the reply, and of a base port's [KindChallenge], is the node's [Encryption].
	KindTopology    Kind = 64
	KindRead        Kind = 65
	KindValidate    Kind = 66
	KindOpenSession Kind = 67
	KindSubmit      Kind = 68
	KindPrepare     Kind = 69
	KindCommit      Kind = 70
	KindAbort       Kind = 71
	KindResolve     Kind = 72
	KindScan        Kind = 73 // no command
	KindEndSession  Kind = 74
	// KindStatus asks a node for its status, at the base port. Header.View is a nonce, which the
	// replies echo. Package shard/status defines the bodies.
	KindStatus Kind = 75
	// KindPropose carries a KindSubmit or KindPrepare to all replicas of a shard. The body is a
	// [Proposal].
	KindPropose Kind = 76
	// KindWatch asks for the changes after a stamp. It is no command.
	KindWatch Kind = 77
	// KindLogin turns a credential into a [Ticket] and its keys, at the base port.
	KindLogin Kind = 78
	// KindSetUser is the command that stores user records. KindUsers reads them, and is no command.
	KindSetUser Kind = 79
	KindUsers   Kind = 80
	// KindMetadata is an admin's [KindBootstrap]. The reply has the bootstrap number in
	// Header.View, and no body if the user lacks the right.
	KindMetadata Kind = 81
	// KindConfirm asks a follower which view it follows. The body is a [Confirmation].
	KindConfirm Kind = 82
	// KindCachedRead is a KindRead with a head by which the leader's kernel can answer it. A client
	// sends it only to a leader that has offered that. Package internal/wire/readcache has the
	// layout.
	KindCachedRead Kind = 83
	// KindSetGate is the command that closes a shard for a restore, or opens it. Package
	// txn/gate defines its body.
	KindSetGate Kind = 84
)

// Messages from replicas to clients.
const (
	KindTopologyReply Kind = 96
	KindReadReply     Kind = 97
	KindValidateReply Kind = 98
	KindSessionReply  Kind = 99
	KindTxnReply      Kind = 100
	KindRefusal       Kind = 101
	KindScanReply     Kind = 102
	// KindChallenge answers requests that have no valid proof of the client's address. Such
	// requests are not processed. It has no body, and Header.Chosen is a new proof. See
	// [AddressProofs].
	KindChallenge Kind = 103
	// KindStatusReply carries a part of a node's status.
	KindStatusReply Kind = 104
	// KindEarly says what the log of a leader will say about a proposal. KindNoted says that a
	// follower has recorded it.
	KindEarly Kind = 105
	KindNoted Kind = 106

	KindWatchReply Kind = 107
	KindLoginReply Kind = 108
	KindUsersReply Kind = 109
	// KindUnreadable answers a request that the node cannot decrypt. It has no body and no MAC, so
	// anybody can forge it.
	KindUnreadable Kind = 110

	KindMetadataReply Kind = 111
	KindConfirmed     Kind = 112
	// KindCachedReply is the kernel's answer to a KindCachedRead.
	KindCachedReply Kind = 113
	KindGateReply   Kind = 114
	// KindSharing answers a request with [AsksToShare]. It has no body, and says that its port
	// takes the requests for all shards of its node.
	KindSharing Kind = 115
)

// Messages that package transport handles itself. Their numbers are the last eight of each 32, see
// [Kind.OfTransport]. Header.Op is a random number that the answer echoes.
const (
	// KindFragment carries a part of a frame to a node that accepts no TCP connection.
	// KindFragmentAck says in Header.Chosen how many of the frame's bytes have arrived.
	KindFragment    Kind = 24
	KindFragmentAck Kind = 25
	// KindHello and KindWelcome authenticate a TCP connection from one replica to another.
	KindHello   Kind = 26
	KindWelcome Kind = 27
	// KindPiece carries a part of a datagram that is too large for its path. KindPathProbe asks
	// whether a path carries its size, and KindPathReply answers. Nodes and clients send all three,
	// without a MAC.
	KindPiece     Kind = 28
	KindPathProbe Kind = 29
	KindPathReply Kind = 30
	// KindConnect is a client's request for an invitation to open a TCP connection, and
	// KindInvitation is the answer. An invitation without a body asks the client to open a
	// connection.
	KindConnect    Kind = 88
	KindInvitation Kind = 120
	// KindClientHello and KindClientWelcome authenticate a client's TCP connection.
	KindClientHello   Kind = 89
	KindClientWelcome Kind = 121
)

// kindNames is an array because it is used for every received frame.
var kindNames = [256]string{
	KindAccept: "Accept", KindAccepted: "Accepted", KindGap: "Gap", KindHeartbeat: "Heartbeat",
	KindEcho: "Echo", KindAsk: "Ask", KindAnswer: "Answer", KindSuspect: "Suspect",
	KindViewChange: "ViewChange", KindNewView: "NewView", KindFetch: "Fetch", KindEntries: "Entries",
	KindRecover: "Recover", KindRecoverReply: "RecoverReply", KindForm: "Form", KindFormReply: "FormReply",
	KindSnapshot: "Snapshot", KindReadIndexProbe: "ReadIndexProbe", KindReadIndexReply: "ReadIndexReply",
	KindForward: "Forward", KindNotice: "Notice", KindPropose: "Propose", KindEarly: "Early", KindNoted: "Noted",
	KindConfirm: "Confirm", KindConfirmed: "Confirmed", KindCachedRead: "CachedRead", KindCachedReply: "CachedReply",
	KindInquiry: "Inquiry", KindInquiryReply: "InquiryReply",
	KindRollbackInquiry: "RollbackInquiry", KindRollbackReply: "RollbackReply", KindRollback: "Rollback",
	KindLoad: "Load", KindLoadReply: "LoadReply", KindSurvey: "Survey", KindSurveyReply: "SurveyReply",
	KindMove: "Move", KindPurge: "Purge", KindOwn: "Own", KindAddShard: "AddShard",
	KindBootstrap: "Founding", KindBootstrapReply: "FoundingReply",
	KindRecords: "Records", KindRecordsReply: "RecordsReply", KindMetadata: "Directory", KindMetadataReply: "DirectoryReply",
	KindSettle: "Settle", KindForget: "Forget", KindExpire: "Expire", KindSweep: "Sweep",
	KindCollect: "Collect", KindAdvance: "Advance", KindLevel: "Level", KindScan: "Scan", KindScanReply: "ScanReply",
	KindTopology: "Topology", KindRead: "Read", KindValidate: "Validate", KindOpenSession: "OpenSession",
	KindSubmit: "Submit", KindPrepare: "Prepare", KindCommit: "Commit", KindAbort: "Abort",
	KindResolve: "Resolve", KindTopologyReply: "TopologyReply", KindReadReply: "ReadReply",
	KindValidateReply: "ValidateReply", KindSessionReply: "SessionReply", KindTxnReply: "TxnReply",
	KindRefusal: "Refusal", KindEndSession: "EndSession", KindChallenge: "Challenge",
	KindStatus: "Status", KindStatusReply: "StatusReply", KindWatch: "Watch", KindWatchReply: "WatchReply",
	KindLogin: "Login", KindLoginReply: "LoginReply", KindUnreadable: "Unreadable",
	KindSetUser: "SetUser", KindUsers: "Users", KindUsersReply: "UsersReply",
	KindSetGate: "SetGate", KindGateReply: "GateReply", KindSharing: "Sharing",
	KindFragment: "Fragment", KindFragmentAck: "FragmentAck", KindHello: "Hello", KindWelcome: "Welcome",
	KindPiece: "Piece", KindPathProbe: "PathProbe", KindPathReply: "PathReply",
	KindConnect: "Connect", KindInvitation: "Invitation", KindClientHello: "ClientHello", KindClientWelcome: "ClientWelcome",
}

// Known reports whether this version defines the kind.
func (k Kind) Known() bool { return kindNames[k] != "" }

// FromReplica reports whether only replicas may send this kind.
func (k Kind) FromReplica() bool { return k < KindTopology }

// AcrossShards reports whether the kind travels between replicas of different shards.
func (k Kind) AcrossShards() bool { return k >= KindInquiry && k < KindSettle }

// FromClient reports whether the kind is a request of a client.
func (k Kind) FromClient() bool {
	return k >= KindTopology && k < KindTopologyReply && !k.OfTransport()
}

// ToClient reports whether the kind is an answer to a client.
func (k Kind) ToClient() bool { return k >= KindTopologyReply }

// OfTransport reports whether only package transport sends and receives this kind.
func (k Kind) OfTransport() bool { return k&0x18 == 0x18 }

func (k Kind) String() string {
	if k.Known() {
		return kindNames[k]
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}
