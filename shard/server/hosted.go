package server

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// hosted is one replica of the node.
type hosted struct {
	// Shard is the shard. The replica's number among the members can change, see [Node.place].
	Shard topology.ID
	disk  replica.Disk
	// journal is nil while the data is only in memory.
	journal *journal.Journal
	task    atomic.Pointer[replica.Task] // nil until the replica has started
	load    loadMeter
	// checkpoint is how its checkpoints go, and saved how many pieces they have, without failed
	// ones.
	checkpoint diskTask
	saved      atomic.Uint64
	// checkpointPause is the pause after the last failure. checkpointing protects it.
	checkpointPause time.Duration
	// checkpointing is set while a goroutine looks for a checkpoint that is due, or writes one.
	checkpointing atomic.Bool
	leftovers     leftovers
	space         replicaSpace
	secondCopy    secondCopy
	// recovered: the replica has taken part with a complete journal since it started.
	recovered atomic.Bool
	// offload is nil if the replica has none. Then noOffload says why, if it should have one.
	offload   *offload.Replica
	noOffload error
	// bootstrap: the replica has started as one of the members with which the cluster was
	// bootstrapped.
	bootstrap bool
	// pinDir is where the kernel stores entries that are not in the journal yet, or empty.
	pinDir string
	files  fileUse
	// copies: it is a learner that is getting the state.
	copies atomic.Bool
	change changeClock
	move   moveClock
	stall  health.Stall
	losses lossRecord
	odd    oddMark
	// damage says how the data in memory is damaged, or is nil. See damage.go.
	damage     atomic.Pointer[error]
	wakeKeeper chan struct{}
	// promises is disk as the replica uses it.
	promises watchedDisk
	// pressed is the journal as the replica uses it. reloads: it has ended, and is to start again.
	pressed pressedJournal
	reloads atomic.Bool
	// end ends the replica, and done is closed when it has ended.
	end  context.CancelFunc
	done chan struct{}
	err  error // set before done is closed
	// unflushed is why the journal could not be closed. It is set before done is closed, too.
	unflushed error

	// ringBytes is the Ring of the memory plan when the replica started, and 0 before.
	ringBytes atomic.Int64

	store storeMemory
}

// fileUse keeps the deletion of a replica's files apart from the goroutines that write them.
type fileUse struct {
	mu     sync.RWMutex
	closed atomic.Bool // those who use the files give up
}

// use calls fn unless the files are to be deleted.
func (u *fileUse) use(fn func()) {
	u.mu.RLock()
	defer u.mu.RUnlock()
	if !u.closed.Load() {
		fn()
	}
}

// close returns when nobody uses the files any more.
func (u *fileUse) close() {
	u.closed.Store(true)
	u.mu.Lock()
	defer u.mu.Unlock()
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
func (h *hostedSet) find(id topology.ID) *hosted {
	for _, s := range h.all() {
		if s.Shard == id {
			return s
		}
	}
	return nil
}

func (h *hostedSet) add(s *hosted) {
	list := append(slices.Clone(h.all()), s)
	slices.SortFunc(list, func(a, b *hosted) int { return cmp.Compare(a.Shard, b.Shard) })
	h.list.Store(&list)
}

func (h *hostedSet) remove(s *hosted) {
	list := slices.DeleteFunc(slices.Clone(h.all()), func(other *hosted) bool { return other == s })
	h.list.Store(&list)
}

// end ends a replica of a node that runs on, and the problems that it has reported.
func (h *hostedSet) end(s *hosted, problems *health.Reported) {
	h.remove(s)
	s.files.close()
	if s.end != nil { // that of a removed shard may not have started
		s.end()
		<-s.done
	}
	for _, p := range problems.Open() {
		if p.Shard != nil && *p.Shard == s.Shard && p.Cause != admin.CauseStuck && p.Cause != admin.CauseDamaged {
			problems.Remove(p)
		}
	}
}

// newHosted returns a replica that has not started.
func (n *Node) newHosted(id topology.ID) *hosted {
	return &hosted{Shard: id, disk: n.disk(id), done: make(chan struct{}), wakeKeeper: n.entries.renewed}
}

// hostFirst lists the replicas with which the node starts: those of which it has a promise, and
// those of which it is a member. None may have started.
func (n *Node) hostFirst() {
	var held []metadata.Held
	for _, id := range n.keptShards() {
		held = append(held, metadata.Held{Shard: wire.ShardID(id), Stopped: true})
	}
	var list []*hosted
	for _, duty := range (&metadata.Host{Name: n.cfg.Name}).Duties(0, &n.view().Metadata, held) {
		if duty.Action == metadata.Run {
			list = append(list, n.newHosted(topology.ID(duty.Shard)))
		}
	}
	n.hosted.list.Store(&list)
	n.divideMemory()
}

// keptShards returns the shards of which the node has a promise. Unless the node stores its
// metadata, [Config.Disks] is asked only for those that the configuration or the metadata gives
// to the node.
func (n *Node) keptShards() (ids []topology.ID) {
	d := &n.view().Metadata
	for _, s := range d.Shards {
		id := topology.ID(s.ID)
		given := slices.Contains(s.Members, n.cfg.Name) || slices.Contains(d.Wanted(s.ID), n.cfg.Name) ||
			n.cfg.Topology.Replicas(id) > 0 && slices.Contains(n.cfg.Topology.Groups[id].Members, n.cfg.Name)
		if (given || n.data != nil || n.cfg.MetadataFile != nil) && n.keeps(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// keeps reports whether the node has a promise for a shard, or cannot tell. The replica must not
// run. A promise that binds nobody does not count: that of an attempt to found the cluster with
// another layout.
func (n *Node) keeps(id topology.ID) bool {
	p, written, err := replica.Load(n.disk(id))
	f := &p.Formation
	return err != nil || written && (f.Stage == paxos.Served || f.Layout == 0 || f.Layout == n.view().Metadata.Layout)
}

// place returns the number that the node has among the members of a shard. It is
// [topology.MaxReplicas] if the node is no member.
func (n *Node) place(id topology.ID) topology.ReplicaRef {
	r := slices.Index(n.members(id), n.cfg.Name)
	if r < 0 {
		r = topology.MaxReplicas
	}
	return topology.ReplicaRef{Group: id, Replica: uint16(r)}
}

// ReplicaNumbers returns the shards that have a replica on the node, and the number of that replica
// among the members of each. It does not ask the replicas.
func (n *Node) ReplicaNumbers() map[topology.ID]uint16 {
	numbers := map[topology.ID]uint16{}
	for _, s := range n.hosted.all() {
		if r := n.place(s.Shard).Replica; r < topology.MaxReplicas {
			numbers[s.Shard] = r
		}
	}
	return numbers
}

// disk returns where the promise for a shard is stored, the same at each call.
func (n *Node) disk(id topology.ID) replica.Disk {
	d, known := n.disks.Load(id)
	if !known {
		d, _ = n.disks.LoadOrStore(id, n.cfg.Disks(n.place(id)))
	}
	return d.(replica.Disk)
}

// do runs fn in the replica's own goroutine.
func (s *hosted) do(ctx context.Context, fn func(*replica.Replica)) error {
	task := s.task.Load()
	if task == nil || s.reloads.Load() {
		return health.ErrNotStarted
	}
	return task.Do(ctx, fn)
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
func engineOf(r *replica.Replica) *engine.Engine { return r.Engine().(*engine.Engine) }

// failure returns why the replica's loop has ended, or nil while it runs.
func (s *hosted) failure() error {
	if wait.Closed(s.done) {
		return s.err
	}
	return nil
}
