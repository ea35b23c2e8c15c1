package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/twopc/leader"
)

// ReplicaState is the state of one replica of a node.
type ReplicaState struct {
	shard.ReplicaRef
	replica.State
	// Hash is the digest of the applied state.
	Hash         uint64
	Counters     replica.Counters
	Transactions leader.Stats
	Traffic      leader.Traffic
	Transport    transport.Stats
	Offload      offload.ReplicaState
	// Presence is what the replica knows of its leader and of the other members.
	Presence paxos.Presence
	Journal  admin.JournalStatus
	// Err is why the replica has stopped or has not answered, if so. Then all else is empty.
	Err error
}

// Normal reports whether the replica takes part in its shard.
func (s *ReplicaState) Normal() bool { return s.Err == nil && s.Status == paxos.Normal }

// Status asks all replicas at the same time, so that one that does not answer does not delay the
// others. It leaves out those that are no members: learners, and replicas that are about to go.
func (n *Node) Status(ctx context.Context) []ReplicaState {
	all, _, _ := n.askMembers(ctx)
	out := make([]ReplicaState, len(all))
	for i, s := range all {
		out[i] = ReplicaState{
			ReplicaRef: s.ReplicaRef, State: s.State, Hash: s.Hash, Counters: s.Counters, Transactions: s.Transactions, Traffic: s.Traffic,
			Transport: s.Transport, Offload: s.Offload, Presence: s.Presence, Journal: s.Journal, Err: s.Err,
		}
	}
	return out
}

// LiveBytes returns the number of replicas, and the size of their keys, newest values and
// histories.
func (n *Node) LiveBytes(ctx context.Context) (replicas int, sum int64) {
	for _, s := range n.askAll(ctx) {
		sum += s.Transactions.Store.Live + s.Transactions.HistoryBytes
	}
	return len(n.hosted.all()), sum
}

// report is the answer of a replica.
type report struct {
	health.Replica
	change paxos.Change
}

// askAll asks all replicas for their state, at the same time.
func (n *Node) askAll(ctx context.Context) []report {
	all := n.hosted.all()
	out := make([]report, len(all))
	var wg sync.WaitGroup
	for i, s := range all {
		wg.Go(func() {
			seen, err := ask(ctx, s, func(r *replica.Replica) report { return s.state(r, n.view().directory.SlotsPlanned) })
			if err != nil {
				seen.Err, seen.ReplicaRef, seen.Members = errors.Join(err, s.failure()), n.place(s.Group), n.members(s.Group)
			} else {
				seen.Transport = s.loop.Load().Transport()
			}
			out[i] = seen
		})
	}
	wg.Wait()
	return out
}

// state is the one answer from which status, metrics and problems are made. It is called in the
// replica's goroutine.
func (s *hosted) state(r *replica.Replica, slotsPlanned bool) report {
	e := engineOf(r)
	out := health.Replica{
		Now: replica.SystemClock{}.Now().Now, State: e.State(), Presence: e.Presence(), Rejected: r.Rejected(), Rollback: e.Rollback(),
		Offload: s.describeOffload(r), Hash: e.Hash(), Counters: r.Counters(), Transactions: e.Transactions(), Traffic: e.Traffic(),
	}
	out.Clock.Time, out.Clock.Ahead = e.ClockAhead(out.Now)
	out.Clock.Level, out.Memory = e.Participant().Level(), e.Participant().Memory()
	out.Contended, out.ContendedFor = e.Contended()
	out.Users = e.Participant().Users().Digest()
	if s.journal != nil {
		out.Journal, out.Waits = s.describeJournal(), r.DiskError() != nil
	}
	members, change := e.Membership(), e.Change()
	if r.Left() {
		change = paxos.Change{Waits: paxos.WaitsForRelease}
	}
	out.ReplicaRef, out.Members = shard.ReplicaRef{Group: s.Group, Replica: uint16(members.Self)}, members.Names
	out.Change.For = wire.Duration(s.change.since(time.Now(), &change))
	out.Slots = e.Slots()
	if p := e.Participant(); slotsPlanned && !p.Ownership().Removed && p.Ownership().Generation < p.Generation() {
		out.Slots.Reclaiming = true // a follower knows it only from its state
	}
	out.SlotsWaited = s.move.since(time.Now(), &out.Slots)
	return report{out, change}
}
