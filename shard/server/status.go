package server

import (
	"context"
	"errors"
	"sync"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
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
// others.
func (n *Node) Status(ctx context.Context) []ReplicaState {
	out := make([]ReplicaState, len(n.hosted))
	var wg sync.WaitGroup
	for i, s := range n.hosted {
		wg.Go(func() { out[i] = s.look(ctx) })
	}
	wg.Wait()
	return out
}

// LiveBytes returns the number of replicas, and the size of their keys, newest values and
// histories.
func (n *Node) LiveBytes(ctx context.Context) (replicas int, sum int64) {
	for _, s := range n.Status(ctx) {
		sum += s.Transactions.Store.Live + s.Transactions.HistoryBytes
	}
	return len(n.hosted), sum
}

// transactional is an engine that executes transactions.
type transactional interface {
	Hash() uint64
	Transactions() leader.Stats
	Traffic() leader.Traffic
	Contended() ([]leader.Contended, wire.Duration)
}

// look asks the replica for its state, in its own goroutine.
func (s *hosted) look(ctx context.Context) ReplicaState {
	seen := &ReplicaState{ReplicaRef: s.ReplicaRef} // not shared, because a late answer may still write to it
	err := s.do(ctx, func(r *replica.Replica) {
		seen.State, seen.Counters, seen.Offload = r.Engine().State(), r.Counters(), s.describeOffload(r)
		if e, ok := r.Engine().(observer); ok {
			seen.Presence = e.Presence()
		}
		if s.journal != nil {
			seen.Journal = s.describeJournal()
		}
		if e, ok := r.Engine().(transactional); ok {
			seen.Hash, seen.Transactions, seen.Traffic = e.Hash(), e.Transactions(), e.Traffic()
		}
	})
	if err != nil {
		return ReplicaState{ReplicaRef: s.ReplicaRef, Err: errors.Join(err, s.failure())}
	}
	seen.Transport = s.loop.Load().Transport()
	return *seen
}

// failure returns why the replica's loop has ended, or nil while it runs.
func (s *hosted) failure() error {
	select {
	case <-s.done:
		return s.err
	default:
		return nil
	}
}
