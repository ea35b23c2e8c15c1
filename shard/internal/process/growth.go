package process

// growingPercent is GOGC at most while the data grows.
const growingPercent = 100

// growth puts off the next collection while the data grows. That would free little, and a load
// would mark all long values again after each fifth.
type growth struct {
	cycle uint64
	taken int64 // by the data at that collection
	// least only rises until the next collection. One that began far beyond its goal would make
	// the replicas stand still until it ends.
	least int
}

// percent returns the least GOGC. New data comes with about as much garbage.
func (g *growth) percent(m *Memory, heap int64, cycle uint64) int {
	if cycle != g.cycle {
		*g = growth{cycle: cycle, taken: m.Taken()}
	}
	grown := m.Taken() - g.taken
	if m.Loading.Load() { // replicas tell their size only afterwards
		grown = heap
	}
	g.least = max(g.least, int(min(leastPercent+200*grown/max(heap, 1), growingPercent))/10*10)
	return g.least
}
