package server

import (
	"cmp"
	"context"
	"slices"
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
	// Group is the shard. The replica's number among the members can change, see [Node.place].
	Group shard.ID
	disk  replica.Disk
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

// hostedSet has the replicas of a node, in the order of their shards. Any goroutine may read it,
// and one at a time changes it.
type hostedSet struct {
	list atomic.Pointer[[]*hosted]
}

// all returns the present replicas. The list never changes; a replica in it may end at any time.
func (h *hostedSet) all() []*hosted {
	if list := h.list.Load(); list != nil {
		return *list
	}
	return nil
}

// find returns the replica of a shard, or nil.
func (h *hostedSet) find(id shard.ID) *hosted {
	for _, s := range h.all() {
		if s.Group == id {
			return s
		}
	}
	return nil
}

func (h *hostedSet) add(s *hosted) {
	list := append(slices.Clone(h.all()), s)
	slices.SortFunc(list, func(a, b *hosted) int { return cmp.Compare(a.Group, b.Group) })
	h.list.Store(&list)
}

// host adds a replica that has not started.
func (n *Node) host(id shard.ID) *hosted {
	s := &hosted{Group: id, disk: n.disk(id), done: make(chan struct{})}
	n.hosted.add(s)
	return s
}

// place returns the number that the node has among the members of a shard. It is
// [shard.MaxReplicas] if the node is no member.
func (n *Node) place(id shard.ID) shard.ReplicaRef {
	r := slices.Index(n.members(id), n.cfg.Name)
	if r < 0 {
		r = shard.MaxReplicas
	}
	return shard.ReplicaRef{Group: id, Replica: uint16(r)}
}

// disk returns where the promise for a shard is stored, the same at each call.
func (n *Node) disk(id shard.ID) replica.Disk {
	d, known := n.disks.Load(id)
	if !known {
		d, _ = n.disks.LoadOrStore(id, n.cfg.Disks(n.place(id)))
	}
	return d.(replica.Disk)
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
