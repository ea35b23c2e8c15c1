package server

import (
	"sync/atomic"

	"github.com/anodekv/anode/shard/engine"
)

// storeMemory is what the store of a replica took when the replica last answered.
type storeMemory struct{ data, gaps atomic.Int64 }

// measure is called in the replica's goroutine.
func (m *storeMemory) measure(e *engine.Engine) {
	m.data.Store(e.Participant().Footprint())
	m.gaps.Store(e.Gaps())
}

// sumOfStores returns what the stores of some replicas take together.
func sumOfStores(replicas []*hosted) (data, gaps int64) {
	for _, s := range replicas {
		data += s.store.data.Load()
		gaps += s.store.gaps.Load()
	}
	return data, gaps
}
