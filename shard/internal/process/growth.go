package process

import "runtime/metrics"

const (
	// growingPercent is GOGC at most while the data grows.
	growingPercent = 100
	// Each live object costs a collection a cache miss, and allows for objectGarbage bytes of
	// garbage, up to objectsPercent. Long values are objects of their own.
	objectGarbage, objectsPercent = 700, 70
)

// growth puts off the next collection while the data grows. That would free little, and a load
// would mark all long values again after each fifth.
type growth struct {
	cycle uint64
	taken int64 // by the data at that collection
	// least only rises until the next collection. One that began far beyond its goal would make
	// the replicas stand still until it ends.
	least int
	// objects is the least number since then, which leaves out most of the garbage.
	objects int64
}

// percent returns the least GOGC. New data comes with about as much garbage.
func (g *growth) percent(m *Memory, heap, objects int64, cycle uint64) int {
	if cycle != g.cycle {
		*g = growth{cycle: cycle, taken: m.Taken(), objects: objects}
	}
	grown := m.Taken() - g.taken
	if m.Loading.Load() { // replicas tell their size only afterwards
		grown = heap
	}
	g.least = max(g.least, int(min(leastPercent+200*grown/max(heap, 1), growingPercent))/10*10)
	g.objects = min(g.objects, objects)
	forObjects := int(min(100*objectGarbage*g.objects/max(heap, 1), objectsPercent)) / 10 * 10
	return min(g.least+max(forObjects-leastPercent, 0), growingPercent)
}

// heapObjects counts the objects in the heap, with the garbage that is not swept yet.
func heapObjects() int64 {
	samples := []metrics.Sample{{Name: "/gc/heap/objects:objects"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}
