package client

import (
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/topology"
)

// The packages that define these types may change. So a program names the types as they are here.

// The types of an [Error] and of an [Obstacle].
type (
	// TxnID identifies a transaction, for [Client.Outcome].
	TxnID = txn.ID
	// ClientID identifies the client in a [TxnID].
	ClientID = txn.ClientID
	// Cause says why a request has no answer, or why it has failed.
	Cause = route.Cause
	// Reason is why a shard has refused a request.
	Reason = txn.Reason
	// TxnStatus is the state of a transaction at a shard.
	TxnStatus = txn.Status
	// ShardNumber is the shard of a [Cause].
	ShardNumber = wire.ShardID
)

// The types of the layout in a [ClusterStatus].
type (
	// Topology has the nodes and the shards of a cluster.
	Topology = topology.Topology
	// Node is the name and the address of a node.
	Node = topology.Node
	// Shard has the members of a shard.
	Shard = topology.Shard
	// ShardID is the number of a shard in a [Topology].
	ShardID = topology.ID
	// SlotMap assigns keys to shards.
	SlotMap = topology.Map
	// ReplicaRef names one replica of a shard.
	ReplicaRef = topology.ReplicaRef
)

// The types of the report in a [NodeStatus].
type (
	// NodeReport is what a node says about itself.
	NodeReport = status.Node
	// ReportDuration is a duration in a report, in nanoseconds.
	ReportDuration = wire.Duration
	// Problem is a failure or a warning of a node.
	Problem = status.Problem
	// Silence says for how long another node has not answered.
	Silence = status.Silence
	// Zone has the nodes of a zone.
	Zone = status.Zone
	// Learner is a replica that copies its shard before it becomes a member.
	Learner = status.Learner
	// SlotShare counts the slots of a shard.
	SlotShare = status.Share
	// ClientLoad is the load that one user makes from one host.
	ClientLoad = status.Client
	// BusyKey is a key with many requests.
	BusyKey = status.BusyKey
	// Handover is a shard that a busy node has given to another leader.
	Handover = status.Handover

	// ReplicaReport is what a node says about one of its replicas.
	ReplicaReport = status.Replica
	// MissingMember is a member that does not take part in its shard.
	MissingMember = status.Member
	// MemberChange is a change of a shard's members.
	MemberChange = status.Change
	// ChangeWait is what a [MemberChange] waits for.
	ChangeWait = status.Wait
	// SlotMove is a move of slots between shards.
	SlotMove = status.Move
	// Traffic counts the requests of a shard.
	Traffic = status.Traffic
	// ContendedKey is a key at which transactions conflict.
	ContendedKey = status.Contended
)

// The types of [Config.Conn].
type (
	// Conn sends and receives datagrams.
	Conn = transport.Conn
	// Datagram is what a [Conn] has received.
	Datagram = transport.Datagram
	// ConnStats are the counters of a [Conn].
	ConnStats = transport.Stats
	// StreamStats are the counters of its TCP connections.
	StreamStats = transport.StreamStats
)
