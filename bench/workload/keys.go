package workload

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// Distribution says how often keys are used.
type Distribution string

// The distributions. Zipfian scatters the popular keys over the key space, Latest prefers the
// newest keys.
const (
	Uniform Distribution = "uniform"
	Zipfian Distribution = "zipfian"
	Latest  Distribution = "latest"
)

// Distributions lists all distributions.
var Distributions = []Distribution{Uniform, Zipfian, Latest}

// recent limits the number of inserts in progress.
const recent = 1 << 16

// keyspace is the set of existing keys. All clients share it.
type keyspace struct {
	next atomic.Uint64 // number of the next key to insert
	done atomic.Uint64 // all keys below have been inserted

	mu      sync.Mutex
	settled map[uint64]bool // inserted, not below done
}

func newKeyspace(keys uint64) *keyspace {
	k := &keyspace{settled: map[uint64]bool{}}
	k.next.Store(keys)
	k.done.Store(keys)
	return k
}

// claim returns the number of a new key, or false if too many inserts are in progress.
func (k *keyspace) claim() (uint64, bool) {
	for {
		n := k.next.Load()
		if n-k.done.Load() >= recent {
			return 0, false
		}
		if k.next.CompareAndSwap(n, n+1) {
			return n, true
		}
	}
}

// settle ends an insert, successful or not. If it has failed, readers of its key find nothing.
func (k *keyspace) settle(n uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.settled[n] = true
	done := k.done.Load()
	for k.settled[done] {
		delete(k.settled, done)
		done++
	}
	k.done.Store(done)
}

// chooser draws the number of an existing key.
type chooser func(*rand.Rand) uint64

// newChooser returns a chooser for the initial keys and, if the workload inserts, for new keys.
func (w *Workload) newChooser() chooser {
	space, keys := w.space, uint64(w.cfg.Keys)
	switch w.cfg.Distribution {
	case Uniform:
		return func(rng *rand.Rand) uint64 { return rng.Uint64N(keys) }
	case Latest:
		z := w.ranks
		return func(rng *rand.Rand) uint64 {
			newest := space.done.Load()
			z.grow(newest)
			return newest - 1 - z.Next(rng)
		}
	}
	// The popular ranks stay at the same initial keys. The others, each of which is rare, spread
	// over the inserted keys, too. YCSB has the same effect because it knows the number of inserts.
	s := newScrambled()
	return func(rng *rand.Rand) uint64 { return s.next(rng, keys, space.done.Load()) }
}
