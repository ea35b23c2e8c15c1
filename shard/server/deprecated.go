package server

import (
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/twopc/leader"
)

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	AdminConfig          = admin.Config
	AdminError           = admin.Error
	DoorStatus           = admin.DiscoveryStatus
	FramesStatus         = admin.FramesStatus
	Health               = admin.Health
	LogStatus            = admin.LogStatus
	NodeStatus           = admin.NodeStatus
	OffloadOutcome       = admin.OffloadOutcome
	OffloadReply         = admin.OffloadReply
	OffloadRequest       = admin.OffloadRequest
	RecoverRequest       = admin.RecoverRequest
	ReplicaStatus        = admin.ReplicaStatus
	ImagesStatus         = replica.SnapshotCounts
	LaneStatus           = offload.ReplicaState
	OffloadMode          = offload.Mode
	OffloadState         = offload.State
	OffloadStatus        = offload.State
	ReadsStatus          = paxos.ReadCounts
	ReplicaOffloadStatus = offload.ReplicaState
	SeatStatus           = ReplicaState
	StepDown             = offload.Attempt
	StoreStatus          = mvcc.Stats
	TransactionsStatus   = leader.Stats
	Trouble              = admin.Trouble //nolint:staticcheck // both names are deprecated
)

// Earlier names of constants.
//
// Deprecated: Use the names on the right.
const (
	DefaultAdmin = admin.DefaultAddr
	OffloadOff   = offload.Off
	OffloadAuto  = offload.Auto
	OffloadOn    = offload.On
)

// Earlier names of variables and functions.
//
// Deprecated: Use the names on the right.
var (
	ErrNotHere       = admin.ErrNotHere
	ErrOffload       = offload.ErrUnavailable
	ErrOffloadOff    = offload.ErrOff
	ParseOffloadMode = offload.ParseMode
)
