package process

import (
	"runtime"
	"testing"
)

// The memory limit is close to the size of the data, but leaves room for garbage. Otherwise a node
// with little data would collect garbage all the time.
func TestMemoryLimitLeavesRoom(t *testing.T) {
	for name, c := range map[string]struct {
		replicas         int
		live, heap, want int64
	}{
		"no replica":           {0, 0, 10 * mib, 48 * mib},
		"one replica":          {1, 96 * mib, 160 * mib, 240 * mib},
		"four replicas":        {4, 3 * mib, 60 * mib, 126 * mib},
		"much that is no data": {1, 3 * mib, 80 * mib, 100 * mib},
	} {
		if got := memoryLimit(c.replicas, c.live, c.heap, c.heap/fragmentedSlack); got != c.want {
			t.Errorf("%s: %d MiB, not %d", name, got/mib, c.want/mib)
		}
	}
}

// When a checkpoint ends, old versions are freed all over the heap. The runtime counts the spans
// whole, so the limit must lie above them.
func TestMemoryLimitIsAboveAFragmentedHeap(t *testing.T) {
	const size, count = 1 << 10, 128 << 10
	values := make([][]byte, count)
	for i := range values {
		values[i] = make([]byte, size)
	}
	for i := 0; i < count; i += 2 {
		values[i] = nil
	}
	runtime.GC()
	heap, unused := heapInUse()
	if limit := memoryLimit(1, 0, heap, unused); limit <= size*count {
		t.Errorf("the limit is %d MiB, and the spans take %d", limit>>20, size*count>>20)
	}
	runtime.KeepAlive(values)
}

// A small change of the limit is ignored, because setting it stops the world.
func TestMemoryLimitIsSetWhenItMoves(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int64
		want     bool
	}{
		"first":          {0, 48 << 20, true},
		"the same":       {48 << 20, 48 << 20, false},
		"hardly another": {100 << 20, 101 << 20, false},
		"more":           {100 << 20, 102 << 20, true},
		"less":           {102 << 20, 100 << 20, true},
	} {
		if got := moved(c.from, c.to); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestNodesDivideTheProcessors(t *testing.T) {
	for _, c := range []struct{ processors, nodes, want int }{{2, 1, 2}, {2, 3, 1}, {4, 3, 2}, {8, 3, 3}, {1, 5, 1}} {
		if got := processorsOf(c.processors, c.nodes); got != c.want {
			t.Errorf("each of %d nodes uses %d of %d processors, want %d", c.nodes, got, c.processors, c.want)
		}
	}
}
