package process

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

const (
	// garbageBase is the garbage that a node with one replica may have however small its heap is.
	// Each further replica adds garbagePerReplica.
	garbageBase       = 48 << 20
	garbagePerReplica = 8 << 20
	// leastPercent and mostPercent bound GOGC: how far the heap may grow between two collections,
	// in percent of the live heap.
	leastPercent, mostPercent = 20, 400
	// memoryCheck is how often the surroundings of the process are measured, and heapCheck how
	// often its heap is. While a node loads data, its heap grows fast.
	memoryCheck = time.Second
	heapCheck   = memoryCheck / 20
)

// Node is the node that a process runs.
type Node struct {
	Memory *Memory
	// Nodes returns how many nodes run on the machine, this one included.
	Nodes func() int
	// Rings is how the paths of the journals' files in shared memory begin.
	Rings string
}

// Adapt adapts the process to its node, until the context ends.
//
// It keeps the memory of the process near the size of the data. The store has few pointers, so
// a collection is cheap, and comes sooner than Go's default would have it. GOGC in the environment
// overrides that, and GOMEMLIMIT the limit of the heap. If the system leaves the choice to
// programs, the data is moved to huge pages, when the replicas have loaded it and had time to elect
// a leader.
//
// Nodes on the same machine divide its processors. With more threads than processors, they would
// spend much of their time on switching between them. GOMAXPROCS in the environment overrides that.
func Adapt(ctx context.Context, n Node) {
	if os.Getenv("GOMAXPROCS") == "" {
		p := processors{own: runtime.GOMAXPROCS(0), all: machineProcessors(os.DirFS("/")), nodes: 1}
		p.divide(n.Nodes())
		go func() {
			for tick := time.Tick(memoryCheck); wait.For(ctx, tick); {
				p.divide(n.Nodes())
			}
		}()
	}
	go useHugePages(ctx, n.Rings, n.Memory.Loading.Load)
	go n.holdMemory(ctx)
	go n.Memory.relieve(ctx)
	go n.Memory.watchNeighbors(ctx, os.DirFS("/"))
}

// processors are those that the affinity and the quota of a process allow, all of its machine, and
// the number of nodes that divide the latter.
type processors struct{ own, all, nodes int }

func (p *processors) divide(nodes int) {
	if nodes != p.nodes {
		p.nodes = nodes
		runtime.GOMAXPROCS(p.share())
	}
}

// share returns how many processors the node uses.
func (p *processors) share() int { return min(p.own, (max(p.all, p.own)+p.nodes-1)/p.nodes) }

// holdMemory adapts the collector to the heap and to the node's limit.
func (n *Node) holdMemory(ctx context.Context) {
	givenPercent, givenLimit := os.Getenv("GOGC") != "", os.Getenv("GOMEMLIMIT") != ""
	var percent int
	var limit int64
	var gaps gapMeter
	for tick := time.Tick(heapCheck); ; {
		heap, unused, cycle := heapInUse()
		n.Memory.measured(heap, gaps.note(unused, cycle))
		// Both settings stop the world for a moment.
		if next := garbagePercent(n.Memory.Plan().Replicas, heap); !givenPercent && next != percent {
			percent = next
			debug.SetGCPercent(percent)
		}
		if next := n.Memory.within(math.MaxInt64); !givenLimit && moved(limit, next) {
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

// freeMemory returns the part of [heldMemory] that holds no objects.
func freeMemory() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/free:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}

// moved reports whether a limit has changed enough to set it again.
func moved(from, to int64) bool {
	const grain = 64
	return max(from, to)-min(from, to) > from/grain
}

// garbagePercent returns GOGC for a live heap, in coarse steps.
func garbagePercent(replicas, heap int64) int {
	garbage := garbageBase + (replicas-1)*garbagePerReplica
	return int(min(max(100*garbage/max(heap, 1), leastPercent), mostPercent)) / 10 * 10
}

// heapInUse returns the size of the heap after the last garbage collection, with the memory that is
// never collected. It also returns the bytes that are unused in spans with other objects, and the
// number of collections.
func heapInUse() (heap, unused int64, cycle uint64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)
	sum := int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
	for _, s := range samples[2:6] {
		sum -= int64(s.Value.Uint64())
	}
	return sum, int64(samples[2].Value.Uint64()), samples[6].Value.Uint64()
}
