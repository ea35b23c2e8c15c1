package offload

import (
	"cmp"
	"sync/atomic"

	"github.com/anodekv/anode/shard/process"
)

const (
	// These bound the entries in a follower's log in the kernel.
	minLogSlots, maxLogSlots = 256, 1024
	// logSlotBytes is the memory for each, with the records of proposals and large entries.
	logSlotBytes = 3 << 10
	// programBytes is about the memory of the programs and their common maps, and cpuBytes that of
	// the counters of each processor.
	programBytes, cpuBytes = 2 << 20, 132 << 10

	// The table from which leaders answer reads takes at most one of tableShare parts of the memory
	// limit, within these bounds. Its index takes another of indexShare parts of that. The upper
	// bound is the largest table that package bpf loads.
	minTableBytes, maxTableBytes = 1 << 20, 1 << 30
	tableShare, indexShare       = 64, 8
)

// wantedSlots is the size of the logs for the next load of the programs, and loadedSlots that of
// the last one. Both begin as 0.
var wantedSlots, loadedSlots atomic.Int64

// SetLogBytes makes the log of each replica in the kernel fit into some memory, as far as possible.
// It has no effect on programs that this process has loaded already.
func SetLogBytes(bytes int) {
	slots := maxLogSlots
	for slots > minLogSlots && slots*logSlotBytes > bytes {
		slots /= 2
	}
	wantedSlots.Store(int64(slots))
}

// wantedTable and loadedTable are the same for the size of the table.
var wantedTable, loadedTable atomic.Int64

// SetMemoryLimit chooses the size of the table from which leaders answer reads, by the memory limit
// of the node. An unknown limit, 0, gives the smallest table. It has no effect on programs that
// this process has loaded already.
func SetMemoryLimit(limit int64) {
	bytes := int64(maxTableBytes)
	for bytes > minTableBytes && bytes > limit/tableShare {
		bytes /= 2
	}
	wantedTable.Store(bytes)
}

// tableBytes returns the size of the table for the next load of the programs.
func tableBytes() int64 { return cmp.Or(wantedTable.Load(), minTableBytes) }

// KernelBytes returns about how much memory the kernel takes for the offloads of some replicas.
func KernelBytes(replicas int) int64 {
	slots := cmp.Or(loadedSlots.Load(), wantedSlots.Load(), maxLogSlots)
	table := cmp.Or(loadedTable.Load(), tableBytes())
	return programBytes + table + table/indexShare + int64(process.PossibleProcessors())*cpuBytes + int64(replicas)*slots*logSlotBytes
}
