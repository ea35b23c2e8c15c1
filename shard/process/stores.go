package process

import "sync/atomic"

// The stores have freed much when they have shrunk by leastFreed, and by their size divided by
// freedShare.
const (
	leastFreed = 16 << 20
	freedShare = 16
)

// stores describes the stores of all replicas.
type stores struct {
	// held is their memory. gaps is the part of it that is free for values of certain sizes.
	held atomic.Int64
	gaps atomic.Int64
	// peak is the most that they have held since they last freed much.
	peak int64
}

// SetStores records the memory that the data of all replicas takes, and the gaps in their slabs.
func (m *Memory) SetStores(data, gaps int64) {
	m.stores.held.Store(data + gaps)
	m.stores.gaps.Store(gaps)
}

// freedMuch reports whether the stores have left much memory to the garbage collector since it last
// did so. One goroutine calls it.
func (s *stores) freedMuch() bool {
	held := s.held.Load()
	s.peak = max(s.peak, held)
	if s.peak-held < max(leastFreed, s.peak/freedShare) {
		return false
	}
	s.peak = held
	return true
}
