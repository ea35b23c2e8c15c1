package health

import (
	"errors"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/usage"
)

// ErrNotStarted is returned by requests to a replica that has not started yet.
var ErrNotStarted = errors.New("the replica has not started yet")

// Node is the state of a node at one moment.
type Node struct {
	// Durability is memory, async or sync. LossWindow counts only with async.
	Durability string
	LossWindow time.Duration
	DataDir    string
	Space      Space
	Cores      int     // that the process may use
	IdleCores  float64 // that all processes of the machine leave
	// Decide is the command that shows a loss of data, and accepts it.
	Decide  string
	Offload offload.State
	// Reported are the problems that parts of the node have found themselves.
	Reported []admin.Problem
	Peers    []Peer
	Stranger Stranger
	Replicas []Replica
	// Learners are the replicas that copy a shard, and are no members yet. They are not in
	// Replicas.
	Learners []status.Learner
}

// Peer is what the discovery endpoint knows of another node.
type Peer struct {
	Name string
	// Heard is when it last sent a valid frame; at first, when this node started.
	Heard    time.Time
	Rejected Rejected
	// Foreign: it belongs to another bootstrap of the cluster. WasForeign: it did so lately, so
	// that the rejection of its frames by the replicas can still be a problem.
	Foreign, WasForeign bool
}

// Stranger is an unknown node with another key that asks for the metadata, as a member of its
// cluster does.
type Stranger struct {
	Addr wire.Addr
	Rejected
}

// Rejected is a series of frames from another node that the discovery endpoint has rejected for one
// reason. While a cluster is bootstrapped, nodes speak only to these endpoints.
type Rejected struct {
	Why         replica.Rejection // 0 if the last frame was accepted
	Count       uint64
	Since, Last time.Time
}

// Add records a frame, and why it was rejected if it was.
func (r *Rejected) Add(now time.Time, why replica.Rejection) {
	if r.Why != why || now.Sub(r.Last) > RejectionTime {
		*r = Rejected{Why: why, Since: now}
	}
	r.Count++
	r.Last = now
}

// Lasts reports whether frames are still being rejected.
func (r *Rejected) Lasts(now time.Time) bool { return r.Why != 0 && now.Sub(r.Last) < RejectionTime }

// Replica is what a replica answers about itself and its shard.
type Replica struct {
	topology.ReplicaRef
	// Members are the names of the shard's nodes.
	Members []string
	// Change is the change of the members that is under way, if any.
	Change status.Change
	// Unused: the shard was added, and has never had slots.
	Unused bool
	// Load counts while Err is [ErrNotStarted].
	Load Load
	// Err is why the replica has stopped or has not answered, if so. Then all below is empty.
	Err error

	Now wire.Time // of the boot-time clock
	replica.State
	Presence     paxos.Presence
	Rejected     [wire.MaxReplicas]replica.Rejected
	Rollback     leader.RollbackState
	Raise        leader.RaiseState
	Clock        Clock
	Journal      admin.JournalStatus
	Differs      bool // its data differs from that of a majority, and it takes no part
	Waits        bool // the replica pauses, because its disk fails or is too slow
	Offload      offload.ReplicaState
	Hash         uint64 // of the applied state
	Users        uint64 // the digest of its user records
	Memory       int64  // that its data takes
	Busy         replica.Busy
	Counters     replica.Counters
	Transport    transport.Stats
	Transactions leader.Stats
	Traffic      leader.Traffic
	// Contended are the keys with the most conflicts and waits within the last ContendedFor.
	Contended    []leader.Contended
	ContendedFor wire.Duration
	Usage        usage.Report
	// Slots is what the shard does about its slots, and SlotsWaited for how long that stands still.
	Slots       slots.Progress
	SlotsWaited time.Duration
}

// Clock is the clock of a shard, and by how much it is ahead of the wall clocks.
type Clock struct {
	Time  txn.Timestamp
	Ahead wire.Duration
}

// CatchesUp reports whether the replica is behind its leader, or has had none for some time because
// it copies that leader's data.
func (s *Replica) CatchesUp() bool {
	return s.Presence.Behind || s.Presence.Copy.Active && !s.ledLately()
}

// ledLately reports whether the shard has a leader or had one a moment ago, so that an election may
// be under way.
func (s *Replica) ledLately() bool {
	return s.Presence.Led || time.Duration(s.Now.Sub(s.Presence.LedAt)) < electionTime
}

// Missing returns the names of the members that do not take part, as far as the replica knows. They
// are sorted, so that one line reports shards that miss the same members.
func (s *Replica) Missing() (names []string) {
	for r, name := range s.Members {
		if s.Presence.Members[r].State != paxos.MemberPresent {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
