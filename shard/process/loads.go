package process

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync"
)

const (
	// loadBytes is the memory of the buffers of one load. loadShare is the divisor of the limit for
	// the buffers of all loads.
	loadBytes = 8 << 20
	loadShare = 16
	// loadStep is by how much a load grows before it reports that. lookShare is the divisor of the
	// limit by which all loads together grow between two looks at the heap.
	loadStep  = 256 << 10
	lookShare = 128
	// soleShare is the part of the limit, in percent, that a process may reach with its only load.
	// It is above fullShare, so that a node can start with all that it has accepted.
	soleShare = 88
)

// ErrCrowded ends a load whose memory other loads need.
var ErrCrowded = errors.New("other shards need the memory to load their data")

// ErrTooLarge means that the saved data of a replica does not fit beside that of the others.
var ErrTooLarge = errors.New("the saved data does not fit into the memory of the node")

// Loads keeps the replicas that load their data within the memory limit.
//
// A journal replays the past, so a load can need much more memory than its result. The size of its
// files does not tell how much. So loads begin together. When the heap is full, one of them is
// given up and waits, and from then on one less runs at a time. Only a load that runs alone fails.
type Loads struct {
	memory *Memory
	// heap returns the memory that the process uses, perhaps after a garbage collection. It is nil
	// if the node shares its process, and then no load is given up.
	heap func(collect bool) int64

	// mu is held during a collection, so that no load grows meanwhile.
	mu    sync.Mutex
	ended sync.Cond // a load has ended
	// running counts the loads, and most is how many may run.
	running, most int
	// leaving says that a load was given up, and still has its memory.
	leaving bool
	grown   int64 // since the last look at the heap
}

// NewLoads returns the loads of a node. ownProcess says that the whole heap belongs to the node.
func NewLoads(m *Memory, ownProcess bool) *Loads {
	l := &Loads{memory: m, most: math.MaxInt}
	l.ended.L = &l.mu
	if ownProcess {
		l.heap = heapWithGarbage
	}
	return l
}

// heapWithGarbage returns the memory that Go's runtime cannot return to the system.
func heapWithGarbage(collect bool) int64 {
	if collect {
		runtime.GC()
	}
	return heldMemory() - freeMemory()
}

// Together returns how many loads may begin together, for their processors and their buffers.
func (l *Loads) Together() int {
	most := runtime.GOMAXPROCS(0)
	if limit := l.memory.Plan().Limit; limit != 0 {
		most = int(min(int64(most), max(limit/loadShare/loadBytes, 1)))
	}
	return most
}

// Run calls load until it has ended without being given up, and returns its error.
//
// load calls holds with the memory of its data, whenever that may have grown. If holds fails, load
// must drop its data and return that error.
func (l *Loads) Run(load func(holds func(data int64) error) error) error {
	for {
		l.begin()
		var reported int64
		var refusal error
		err := load(func(data int64) error {
			reported = min(reported, data)
			if refusal == nil && data-reported >= loadStep {
				refusal = l.grow(data, data-reported)
				reported = data
			}
			return refusal
		})
		crowded := errors.Is(refusal, ErrCrowded)
		l.end(crowded)
		if !crowded || !errors.Is(err, ErrCrowded) {
			return err
		}
	}
}

func (l *Loads) begin() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.running >= l.most {
		l.ended.Wait()
	}
	l.running++
}

func (l *Loads) end(gaveWay bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running--
	if gaveWay {
		l.leaving = false
	}
	l.ended.Broadcast()
}

// grow notes that the data of a load has grown to a size, and returns an error if it must end.
func (l *Loads) grow(data, by int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.leaving {
		l.ended.Wait()
	}
	plan, others := l.memory.Plan(), l.memory.Taken()
	l.grown += by
	if l.heap == nil || plan.Limit == 0 || l.grown < plan.Limit/lookShare {
		return nil
	}
	switch {
	case l.running > 1 && l.exceeds(fullShare):
		l.most, l.leaving = l.running-1, true
		return ErrCrowded
	// A node loads as much as it would accept, also if other things take the memory.
	case l.running == 1 && others+data > plan.Data && l.exceeds(soleShare):
		return fmt.Errorf("%w, which has a limit of %d MiB: the load was ended at %d MB, beside %d MB of other shards. "+
			"Nothing is lost: raise memory-limit, and the limit of the cgroup if there is one, and start the node again",
			ErrTooLarge, plan.Limit>>20, data/1e6, others/1e6)
	}
	l.grown = 0
	return nil
}

// exceeds reports whether the process takes more than some percent of its limit, without garbage.
func (l *Loads) exceeds(percent int64) bool {
	room := l.memory.Plan().Limit/100*percent - l.memory.shared()
	return l.heap(false) > room && l.heap(true) > room
}
