package server

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/shard/admin"
)

// How the memory limit of a node is divided. The figures were measured with nodes at their limit.
// While a node copies its state to another one, overwritten data is kept a second time. A node that
// has fallen too far behind keeps its own state until the copy is complete.
const (
	// stateCopies is how many times the data may be in memory.
	stateCopies = 2
	// garbageRoom is the divisor of the limit for the part that is left to garbage collection and
	// the kernel.
	garbageRoom = 6
	// processBytes is the memory of a node without replicas, and replicaBytes that of the buffers
	// of each replica.
	processBytes = 32 << 20
	replicaBytes = 8 << 20
	// pinnedLogs is how many times as long a log may become while a member catches up; see
	// paxos.Limits.
	pinnedLogs = 8
	// leastData is the divisor of the limit for the part that data gets at least, however many
	// replicas there are.
	leastData = 8
	// fullShare is the part of the limit, in percent, at which a process accepts no more data,
	// whatever uses the memory.
	fullShare = 85
	// warnShare is the part of the room for data, in percent, at which an operator is warned.
	warnShare = 80
	// memoryWatch is how often to check that.
	memoryWatch = time.Second
)

// memoryPlan is how the memory of a node is divided; 0 is no limit.
type memoryPlan struct {
	limit int64 // of the process
	data  int64 // for the data of all replicas, as participant.Reader.Memory counts it
	keep  int   // of the log of each replica, see paxos.Limits
	pin   int
}

func planMemory(limit int64, replicas int) memoryPlan {
	n := int64(max(replicas, 1))
	if limit == 0 {
		return memoryPlan{keep: int(max(nodeLogBytes/n, minLogBytes)), pin: math.MaxInt}
	}
	keep := max(min(nodeLogBytes, limit/leastData/pinnedLogs)/n, minLogBytes)
	pin := min(limit/leastData/n, maxPinBytes)
	data := (limit - limit/garbageRoom - processBytes - n*(replicaBytes+max(pinnedLogs*keep, pin))) / stateCopies
	return memoryPlan{limit: limit, data: max(data, limit/leastData), keep: int(keep), pin: int(pin)}
}

// nodeMemory records how the memory of a node is used. The replicas write to it, each in its own
// goroutine.
type nodeMemory struct {
	memoryPlan
	replicas int64
	taken    atomic.Int64 // by the data of all replicas
	spare    atomic.Int64 // what the process could take beyond what it has, as it was last measured
}

// divide sets the plan.
func (m *nodeMemory) divide(plan memoryPlan, replicas int) {
	m.memoryPlan, m.replicas = plan, int64(max(replicas, 1))
	m.spare.Store(math.MaxInt64)
}

// share returns a function for one replica. The replica passes the memory that its data takes, and
// gets its limit: what it has, and an equal part of what is free.
func (m *nodeMemory) share() func(taken int64) (limit int64) {
	if m.limit == 0 {
		return func(int64) int64 { return 0 }
	}
	var before int64
	return func(taken int64) int64 {
		all := m.taken.Add(taken - before)
		before = taken
		return max(taken+min(m.data-all, m.spare.Load())/m.replicas, 1)
	}
}

// measured records how much memory the process uses.
func (m *nodeMemory) measured(used int64) {
	if m.limit != 0 {
		m.spare.Store(m.limit/100*fullShare - used)
	}
}

// within keeps the limit of Go's runtime below that of the node, because the kernel uses memory for
// a process, too.
func (m *nodeMemory) within(limit int64) int64 {
	if m.limit == 0 {
		return limit
	}
	return min(limit, m.limit-m.limit/(2*garbageRoom))
}

// watchMemory warns before writes are refused.
func (n *Node) watchMemory(ctx context.Context) {
	if n.memory.limit == 0 {
		return
	}
	tick := time.NewTicker(memoryWatch)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		about := admin.Problem{Cause: admin.CauseMemory, Severity: admin.Warning}
		taken, room := n.memory.taken.Load(), n.memory.data
		if taken < room/100*warnShare {
			n.Solved(about)
			continue
		}
		about.Text = fmt.Sprintf("the data takes %d MB of the %d MB for which this node has room; beyond that its shards refuse all writes but "+
			"deletes. Delete something, or raise memory-limit, which is %d MiB", taken/1e6, room/1e6, n.memory.limit>>20)
		about.Resolved = "there is room for more data again"
		n.Report(about)
	}
}
