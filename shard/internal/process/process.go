package process

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/anodekv/anode/internal/base/wait"
)

const (
	// memoryBase is the memory that a node with one replica needs besides its data, for the log,
	// buffers and the runtime. Each further replica needs memoryPerReplica for its log and buffers.
	memoryBase       = 48 << 20
	memoryPerReplica = 24 << 20
	// memorySlack is the divisor of the live heap for the garbage that is always allowed. Without
	// it, a node with little data and a large heap would collect garbage all the time and free
	// nothing.
	memorySlack = 4
	// fragmentedSlack divides the live heap to give the garbage that is allowed in addition to the
	// unused parts of the heap's spans. The runtime counts those against its limit. They are large
	// when the versions that a checkpoint has kept alive are freed.
	fragmentedSlack = 8
	// memoryCheck is how often the data is measured, and heapCheck how often the limit is adapted
	// to the live heap. While a node receives a snapshot, its heap grows fast. If the limit
	// followed late, the node would collect garbage all the time and free nothing.
	memoryCheck = time.Second
	heapCheck   = memoryCheck / 20
	// garbagePercent is GOGC: how far the heap may grow between two collections, in percent of the
	// live heap. The memory limit usually triggers a collection earlier.
	garbagePercent = 400
)

// Node is the node that a process runs.
type Node struct {
	Memory *Memory
	// Nodes returns how many nodes run on the machine, this one included.
	Nodes func() int
	// Rings is how the paths of the journals' files in shared memory begin.
	Rings string
	// LiveBytes returns the number of replicas, and the size of their data.
	LiveBytes func(context.Context) (replicas int, sum int64)
}

// Adapt adapts the process to its node, until the context ends.
//
// It keeps the memory of the process near the size of the data. Garbage is collected more often as
// the process comes near twice its live data, or near the node's memory limit. Go's own default
// would let it grow to twice the data, its overhead and its garbage. GOMEMLIMIT in the environment
// overrides that limit, and GOGC overrides how often garbage is collected below it. If the system
// leaves the choice to programs, the data is moved to huge pages.
//
// While the replicas load their data, nearly all of the growing heap is data. So nothing is
// collected or moved until they have loaded it and had time to elect a leader.
//
// Nodes on the same machine divide its processors. With more threads than processors, they would
// spend much of their time on switching between them. GOMAXPROCS in the environment overrides that.
func Adapt(ctx context.Context, n Node) {
	if os.Getenv("GOMAXPROCS") == "" {
		p := processors{all: runtime.GOMAXPROCS(0), nodes: 1}
		p.divide(n.Nodes())
		go func() {
			for tick := time.Tick(memoryCheck); wait.For(ctx, tick); {
				p.divide(n.Nodes())
			}
		}()
	}
	go useHugePages(ctx, n.Rings, n.Memory.Loading.Load)
	go n.holdMemory(ctx)
	go n.Memory.watchNeighbors(ctx, os.DirFS("/"))
}

// processors are those of a machine, and the number of nodes that divide them.
type processors struct{ all, nodes int }

func (p *processors) divide(nodes int) {
	if nodes != p.nodes {
		p.nodes = nodes
		runtime.GOMAXPROCS(processorsOf(p.all, nodes))
	}
}

// processorsOf returns how many of a machine's processors one of its nodes uses.
func processorsOf(processors, nodes int) int { return (processors + nodes - 1) / nodes }

// liveData is the result of Node.LiveBytes.
type liveData struct {
	replicas int
	bytes    int64
}

// measureData reports the size of the data from time to time. A replica does not answer while it
// applies a large transaction, and just then the limit must follow the heap.
func (n *Node) measureData(ctx context.Context, sizes chan<- liveData) {
	var data liveData
	tick := time.Tick(heapCheck)
	for i := 0; wait.For(ctx, tick); i++ {
		if n.Memory.Loading.Load() || data.replicas > 0 && i%int(memoryCheck/heapCheck) != 0 {
			continue
		}
		data.replicas, data.bytes = n.LiveBytes(ctx)
		select {
		case sizes <- data:
		case <-ctx.Done():
		}
	}
}

// holdMemory adapts the memory limit of Go's runtime to the size of the data.
func (n *Node) holdMemory(ctx context.Context) {
	tick := time.Tick(heapCheck)
	givenPercent, givenLimit := os.Getenv("GOGC") != "", os.Getenv("GOMEMLIMIT") != ""
	var percent int
	var limit int64
	var data liveData
	sizes := make(chan liveData)
	go n.measureData(ctx, sizes)
	for {
		select {
		case data = <-sizes:
		default:
		}
		loading := n.Memory.Loading.Load()
		heap, unused := heapInUse()
		n.Memory.measured(heap)
		nextPercent, nextLimit := garbagePercent, memoryLimit(data.replicas, data.bytes, heap, unused)
		switch {
		case loading && n.Memory.Plan().Limit > 0:
			// Nothing is collected before this limit. Data takes less than half of the node's
			// memory.
			nextPercent, nextLimit = -1, n.Memory.Plan().Limit/4*3
		case loading:
			nextLimit = math.MaxInt64
		}
		if !givenPercent && nextPercent != percent {
			percent = nextPercent
			debug.SetGCPercent(percent)
		}
		// SetMemoryLimit stops the world for a moment.
		if next := n.Memory.within(nextLimit); !givenLimit && moved(limit, next) {
			limit = approach(min(limit, heldMemory()), next)
			debug.SetMemoryLimit(limit)
		}
		if !wait.For(ctx, tick) {
			return
		}
	}
}

// approach returns the next limit on the way to a goal. It falls in small steps, because whoever
// allocates next returns all memory above the limit to the system, and can stop the whole process
// meanwhile. For gigabytes that takes longer than an election.
func approach(from, goal int64) int64 {
	const step = 32 << 20
	return max(goal, from-step)
}

// heldMemory returns what the runtime compares with its limit.
func heldMemory() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}

// moved reports whether a limit has changed enough to set it again.
func moved(from, to int64) bool {
	const grain = 64
	return max(from, to)-min(from, to) > from/grain
}

// memoryLimit returns how many bytes a node may use. live is the size of the keys and newest values
// of its replicas, and heap and unused are the results of [heapInUse].
func memoryLimit(replicas int, live, heap, unused int64) int64 {
	forData := memoryBase + int64(max(0, replicas-1))*memoryPerReplica + 2*live
	return max(forData, heap+heap/memorySlack, heap+unused+heap/fragmentedSlack)
}

// heapInUse returns the size of the heap after the last garbage collection, with the memory that is
// never collected. It also returns the bytes that are unused in spans with other objects.
func heapInUse() (heap, unused int64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	sum := int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
	for _, s := range samples[2:] {
		sum -= int64(s.Value.Uint64())
	}
	return sum, int64(samples[2].Value.Uint64())
}
