package server

import (
	"context"
	"sync/atomic"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/multipaxos"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
)

// hosted is one replica of the node.
type hosted struct {
	shard.ReplicaRef
	disk replica.Disk
	// journal is nil while the data is only in memory.
	journal *journal.Journal
	loop    atomic.Pointer[replica.Loop] // nil until the replica has started
	// noCheckpoint says why the last checkpoint has failed. It is nil if it has not.
	noCheckpoint atomic.Pointer[error]
	// offload is nil if the replica has none. Then noOffload says why, if it should have one.
	offload   *offload.Replica
	noOffload error
	losses    lossRecord
	done      chan struct{}
	err       error // set before done is closed
}

// do runs fn in the replica's own goroutine.
func (s *hosted) do(ctx context.Context, fn func(*replica.Replica)) error {
	loop := s.loop.Load()
	if loop == nil {
		return health.ErrNotStarted
	}
	return loop.Do(ctx, fn)
}

// ask is [hosted.do] for a function with a result. If it fails, the function may still run, and its
// result is dropped.
func ask[T any](ctx context.Context, s *hosted, fn func(*replica.Replica) T) (none T, err error) {
	var answer T
	if err := s.do(ctx, func(r *replica.Replica) { answer = fn(r) }); err != nil {
		return none, err
	}
	return answer, nil
}

// engineOf returns the engine of a replica. All of them are made by [Node.newEngine].
func engineOf(r *replica.Replica) *multipaxos.Engine { return r.Engine().(*multipaxos.Engine) }

// failure returns why the replica's loop has ended, or nil while it runs.
func (s *hosted) failure() error {
	if wait.Closed(s.done) {
		return s.err
	}
	return nil
}
