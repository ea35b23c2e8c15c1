package process

import (
	"math"
	"sync/atomic"
)

// How the memory limit of a node is divided. The figures were measured with nodes at their limit.
const (
	// snapshotRoom is the divisor of the limit for what only snapshots keep in memory.
	snapshotRoom = 16
	// garbageRoom is the divisor of the limit for the part that is left to garbage collection and
	// the kernel.
	garbageRoom = 6
	// processBytes is the memory of a node without replicas, and replicaBytes that of the buffers
	// of each replica.
	processBytes = 32 << 20
	replicaBytes = 8 << 20
	// RingBytes is the memory of each replica for the newest part of its journal. It is halved,
	// down to minRingBytes, until the rings take at most the limit divided by ringShare. The least
	// ring must hold all proposals that a replica can record, and the largest entry that it claims
	// from its offload (shard/replica/large.go).
	RingBytes    = 16 << 20
	minRingBytes = 2 << 20
	ringShare    = 8
	// pinnedLogs is how many times as long a log may become while a member catches up; see
	// paxos.Limits.
	pinnedLogs = 8
	// leastData is the divisor of the limit for the part that data gets at least, however many
	// replicas there are.
	leastData = 8
	// fullShare is the part of the limit, in percent, at which a process accepts no more data,
	// whatever uses the memory.
	fullShare = 85
	// nodeLogBytes limits the applied entries in the logs of all replicas of a node together. A
	// replica that was away for a short time copies these entries, and needs no snapshot.
	nodeLogBytes = 24 << 20
	// minLogBytes is the least that each replica keeps. With less, a member would need a snapshot
	// after each short pause.
	minLogBytes = 1 << 20
	// maxPinBytes limits a log while another member catches up, unless eight times its usual size
	// is more.
	maxPinBytes = 64 << 20
)

// Plan is how the memory of a node is divided; 0 is no limit.
type Plan struct {
	Limit int64 // of the process
	Data  int64 // for the data of all replicas, as participant.Reader.Footprint counts it
	Keep  int   // of the log of each replica, see paxos.Limits
	Pin   int
	Ring  int // of a replica that starts now
	// Replicas is the number of replicas among which it is divided, at least 1.
	Replicas int64
}

func planMemory(limit int64, replicas int, twice bool) Plan {
	n := int64(max(replicas, 1))
	if limit == 0 {
		return Plan{Keep: int(max(nodeLogBytes/n, minLogBytes)), Pin: math.MaxInt, Ring: RingBytes, Replicas: n}
	}
	keep := max(min(nodeLogBytes, limit/leastData/pinnedLogs)/n, minLogBytes)
	pin := min(limit/leastData/n, maxPinBytes)
	data := limit - limit/garbageRoom - processBytes - n*(replicaBytes+RingBytes+max(pinnedLogs*keep, pin))
	if twice {
		data /= 2
	} else {
		data -= limit / snapshotRoom
	}
	ring := RingBytes
	for ring > minRingBytes && int64(ring) > limit/ringShare/n {
		ring /= 2
	}
	return Plan{Limit: limit, Data: max(data, limit/leastData), Keep: int(keep), Pin: int(pin), Ring: ring, Replicas: n}
}

// Memory records how the memory of a node is used. The replicas write to it, each in its own
// goroutine.
type Memory struct {
	// Loading is set while the replicas load their data, and until they can have elected a leader.
	Loading atomic.Bool

	// Twice is set if the replicas have no journals. One that is far behind must then keep its own
	// data in memory until a copy is complete.
	Twice atomic.Bool

	// Outside is the memory that cgroups count and Go's runtime does not: rings in shared
	// memory, the buffers of sockets, and the maps of the kernel programs.
	Outside atomic.Int64
	// Rings and Maps are those parts of Outside.
	Rings, Maps atomic.Int64

	plan  atomic.Pointer[Plan]
	taken atomic.Int64 // by the data of all replicas
	spare atomic.Int64 // what the process could take beyond what it has, as it was last measured
	// leftInGroup is the limit of the cgroup, less what [Memory.neighbors] take.
	leftInGroup atomic.Int64
	gaps        atomic.Int64
	compactions atomic.Uint64
	stores      stores
}

// NewMemory returns the memory of a node with some replicas. A limit of 0 is none.
func NewMemory(limit int64, replicas int) *Memory {
	m := &Memory{}
	m.Divide(limit, replicas)
	m.spare.Store(math.MaxInt64)
	m.leftInGroup.Store(math.MaxInt64)
	return m
}

// Divide sets the limit and the number of replicas, and reports whether that is a change.
func (m *Memory) Divide(limit int64, replicas int) (changed bool) {
	p := planMemory(limit, replicas, m.Twice.Load())
	before := m.plan.Swap(&p)
	return before == nil || *before != p
}

// Loaded ends Loading.
func (m *Memory) Loaded() { m.Loading.Store(false) }

// Plan returns how the memory is divided at present.
func (m *Memory) Plan() Plan { return *m.plan.Load() }

// Taken returns how much memory the data of all replicas takes.
func (m *Memory) Taken() int64 { return m.taken.Load() }

// DataLimit returns how much memory the data may take: what the plan says, or less if other things
// take the memory. It is 0 without a limit.
func (m *Memory) DataLimit() int64 {
	taken := m.Taken()
	return taken + min(m.Plan().Data-taken, max(m.spare.Load(), 1))
}

// Share returns a function for one replica. The replica passes the memory that its data takes, and
// gets its limit: what it has, and an equal part of what is free. One that has ended passes 0.
func (m *Memory) Share() func(taken int64) (limit int64) {
	var before int64
	return func(taken int64) int64 {
		p := m.plan.Load()
		if p.Limit == 0 {
			return 0
		}
		all := m.taken.Add(taken - before)
		before = taken
		return max(taken+min(p.Data-all, m.spare.Load())/p.Replicas, 1)
	}
}

// Least returns the lowest limit that a node with the replicas of a plan can keep.
func (p Plan) Least() int64 { return p.Replicas * minRingBytes * ringShare }

// shared returns the memory that Go's runtime does not count. Below [Plan.Least] the node serves
// and exceeds its limit.
func (m *Memory) shared() int64 {
	if p := m.Plan(); p.Limit >= p.Least() {
		return m.Outside.Load() + max(p.Limit-m.leftInGroup.Load(), 0)
	}
	return 0
}

// measured records how much memory the process uses. The gaps in its heap count, because they are
// of no use to values of another size.
func (m *Memory) measured(used, gaps int64) {
	m.gaps.Store(gaps)
	if limit := m.Plan().Limit; limit != 0 {
		m.spare.Store(limit/100*fullShare - used - gaps - m.shared())
	}
}

// within keeps the limit of Go's runtime below that of the node, because the kernel uses memory for
// a process, too.
func (m *Memory) within(limit int64) int64 {
	own := m.Plan().Limit
	if own == 0 {
		return limit
	}
	return min(limit, max(own-own/(2*garbageRoom)-m.shared(), processBytes))
}
