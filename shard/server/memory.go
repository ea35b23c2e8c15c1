package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/process"
	"github.com/anodekv/anode/txn/changelog"
	"github.com/anodekv/anode/txn/metadata"
)

const (
	// historyShare is the divisor of a node's memory, and of its disk, for the histories of all its
	// replicas.
	historyShare = 16
	// clientShare is that for the TCP connections of clients.
	clientShare = 8
	// ringPerBuffer is the divisor of a replica's ring for its receive buffer, and for its log in
	// the kernel.
	ringPerBuffer = 4
	// warnShare is the part of the room for data, in percent, at which an operator is warned.
	warnShare = 80
	// memoryWatch is how often to check that.
	memoryWatch = time.Second
)

// ProcessMemory returns how much memory this process may take: the limit of its cgroups or, if they
// have none, the memory of the machine that it can get. It is 0 if the system does not say, which
// only Linux does.
func ProcessMemory() int64 { return process.Limit(1) }

// DataLimit returns how much memory the data of a node may take, given its [Config.MemoryLimit] and
// the number of its replicas. Both limits are 0 if there is none. With [Memory] it is about half.
func DataLimit(memoryLimit int64, replicas int) int64 {
	return process.NewMemory(memoryLimit, replicas).Plan().Data
}

// nodesHere returns how many nodes run on the machine of this one, itself included.
func (n *Node) nodesHere() int {
	top := n.topology()
	self, _ := top.Node(n.cfg.Name)
	here := 0
	for i := range top.Nodes {
		if top.Nodes[i].Host == self.Host {
			here++
		}
	}
	return max(here, 1)
}

// machineShare is the memory that each of some nodes on one machine gets.
type machineShare struct {
	nodes  int
	limit  int64
	readAt time.Time
}

// of returns the share. The limit of a cgroup can change at any time.
func (s *machineShare) of(nodes int) int64 {
	if nodes != s.nodes || time.Since(s.readAt) >= memoryWatch/2 {
		*s = machineShare{nodes, cmp.Or(process.Limit(nodes), s.limit), time.Now()}
	}
	return s.limit
}

// divideMemory divides the memory of the node among its replicas. Those that are still to come
// count, because each keeps the ring with which it starts. Without a configured limit, the nodes of
// a machine divide its memory first. One goroutine at a time calls it.
func (n *Node) divideMemory() {
	limit := n.cfg.MemoryLimit
	if limit == 0 {
		limit = n.machine.of(n.nodesHere())
	}
	replicas := max(len(n.hosted.all()), plannedReplicas(&n.view().Metadata, n.cfg.Name))
	n.memory.Twice.Store(n.cfg.Durability == Memory)
	if n.memory.Divide(limit, replicas) && limit > 0 {
		plan := n.memory.Plan()
		n.cfg.Log.Info("memory", "limit_mb", limit/1e6, "for_data_mb", plan.Data/1e6)
		if limit < plan.Least() && n.cfg.Durability != Memory {
			n.cfg.Log.Warn("the node can exceed its memory limit, which is too low for its replicas: raise memory-limit, or use fewer shards",
				"replicas", plan.Replicas, "least_mib", plan.Least()>>20)
		}
	}
	if n.cfg.OwnProcess {
		transport.SetClientMemory(limit / clientShare)
		offload.SetLogBytes(n.memory.Plan().Ring / ringPerBuffer)
		offload.SetMemoryLimit(limit)
	}
	n.memory.Outside.Store(n.outsideHeap())
	if n.cfg.Durability == Async {
		n.memory.Rings.Store(n.hosted.ringBytes(n.memory.Plan()))
	}
	n.memory.Maps.Store(mapBytes(n.cfg.Offload, len(n.hosted.all())))
}

// plannedReplicas returns how many replicas a node has when the plan is carried out.
func plannedReplicas(d *metadata.Metadata, node string) (replicas int) {
	for id := range wire.ShardID(max(len(d.Shards), len(d.Plan.Members))) {
		if !d.Slots.Removed(id) && slices.Contains(d.Wanted(id), node) {
			replicas++
		}
	}
	return replicas
}

// outsideHeap returns how much memory the kernel may hold for the replicas.
func (n *Node) outsideHeap() int64 {
	rings := n.hosted.ringBytes(n.memory.Plan())
	sum := 2 * rings / ringPerBuffer // Linux doubles the size of a receive buffer
	if n.cfg.Durability == Async {
		sum += rings
	}
	return sum + mapBytes(n.cfg.Offload, len(n.hosted.all()))
}

// ringBytes returns the size of all rings. Each replica keeps the one with which it has started.
func (h *hostedSet) ringBytes(plan process.Plan) (sum int64) {
	for _, s := range h.all() {
		sum += cmp.Or(s.ringBytes.Load(), int64(plan.Ring))
	}
	return sum
}

// mapBytes returns the memory of the kernel programs.
func mapBytes(mode offload.Mode, replicas int) int64 {
	if mode == offload.Off {
		return 0
	}
	return offload.KernelBytes(replicas)
}

// limits returns the present limits of each replica's log.
func (n *Node) limits() paxos.Limits {
	l, p := n.cfg.Limits, n.memory.Plan()
	l.KeepBytes = min(cmp.Or(l.KeepBytes, p.Keep), p.Keep)
	l.PinBytes = min(cmp.Or(l.PinBytes, paxos.DefaultLimits().PinBytes), p.Pin)
	return l
}

// historyBytes returns the present limit of each replica's history for watches.
func (n *Node) historyBytes() int64 {
	limit := cmp.Or(n.cfg.WatchHistory, changelog.DefaultBytes)
	if p := n.memory.Plan(); p.Limit != 0 {
		limit = min(limit, p.Limit/historyShare/p.Replicas)
	}
	if total := n.space.current().total; total != 0 { // checkpoints have it, and no delete frees it
		limit = min(limit, total/historyShare/n.memory.Plan().Replicas)
	}
	return limit
}

// watchMemory warns before writes are refused.
func (n *Node) watchMemory(ctx context.Context) {
	if n.memory.Plan().Limit == 0 {
		return
	}
	if n.cfg.OwnProcess && n.cfg.MemoryLimit == 0 && process.LimitMayBeHidden() {
		n.cfg.Log.Warn("the container has no memory limit, so the node plans with the memory of the machine. It cannot see a limit " +
			"of a control group around the container: if there is one, set memory-limit")
	}
	for tick := time.Tick(memoryWatch); wait.For(ctx, tick); {
		about := admin.Problem{Cause: admin.CauseMemory, Severity: admin.Warning}
		plan := n.memory.Plan()
		taken, room := n.memory.Taken(), n.memory.DataLimit()
		if taken < room/100*warnShare {
			n.Solved(about)
			continue
		}
		about.Text = fmt.Sprintf("the data takes %d MB of the %d MB for which this node has room, so %d %% more data fits; beyond that its shards "+
			"refuse writes that add data. Delete something, or raise memory-limit, which is %d MiB", taken/1e6, room/1e6, 100*max(room-taken, 0)/max(taken, 1), plan.Limit>>20)
		about.Resolved = "there is room for more data again"
		n.Report(about)
	}
}
