package replica

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// mergeBelow is the sum of their shares below which two loops become one. It is well below
// fullAbove, so that the result does not split again.
const mergeBelow = 0.5

// Clock reads the two clocks.
type Clock interface{ Now() Instant }

// LoopsConfig configures the loops of a node.
type LoopsConfig struct {
	Clock Clock
	// Election is the election timeout.
	Election wire.Duration
	// HasIdleCore, if set, reports whether a further loop would get a core.
	HasIdleCore func() bool
	// Appended, if set, is called before a loop sends its frames. It lets the node log write the
	// records of all replicas of the loop at once.
	Appended func()
}

// Loops drives the replicas of a node with as few goroutines as their load needs. Replicas in one
// loop share its wake-ups and its datagrams, and a loop uses at most one core.
//
// A replica that starts or has blocked has a loop of its own, until it has been quick for a period.
// Then it joins a common loop. A common loop splits while it is full and the node has an idle core,
// and two merge when they have little to do. Any goroutine may use Loops.
type Loops struct {
	cfg   LoopsConfig
	clock Clock
	// tasks has those that run, by shard. The map is replaced, and never modified.
	tasks     atomic.Pointer[map[wire.ShardID]*Task]
	processor processorCache

	// mu protects common and changes of tasks. It is taken before the mu of a loop.
	mu     sync.Mutex
	common []commonLoop
}

// commonLoop is a loop that takes tasks, with its share of the last period.
type commonLoop struct {
	*loop
	share float64
}

// NewLoops returns the loops of a node. They have no goroutines while no task runs.
func NewLoops(cfg LoopsConfig) *Loops {
	all := &Loops{cfg: cfg, clock: cfg.Clock}
	all.tasks.Store(&map[wire.ShardID]*Task{})
	return all
}

// Count returns the number of common loops.
func (all *Loops) Count() int {
	all.mu.Lock()
	defer all.mu.Unlock()
	return len(all.common)
}

func (all *Loops) add(t *Task) {
	all.change(func(tasks map[wire.ShardID]*Task) { tasks[t.replica.cfg.Shard] = t })
}

func (all *Loops) remove(t *Task) {
	all.change(func(tasks map[wire.ShardID]*Task) { delete(tasks, t.replica.cfg.Shard) })
}

func (all *Loops) change(edit func(map[wire.ShardID]*Task)) {
	all.mu.Lock()
	defer all.mu.Unlock()
	tasks := maps.Clone(*all.tasks.Load())
	edit(tasks)
	all.tasks.Store(&tasks)
}

// find returns the task of a shard, or nil.
func (all *Loops) find(shard wire.ShardID) *Task { return (*all.tasks.Load())[shard] }

func (all *Loops) newOutboxes() *Outboxes {
	out := NewOutboxes(func(shard wire.ShardID) transport.Sender {
		if t := all.find(shard); t != nil {
			return t.conn
		}
		return nil
	}, cmp.Or(all.cfg.Election, times.DefaultElection)/times.CarrierDivisor)
	out.beforeSend = all.cfg.Appended
	return out
}

// index returns the place of a loop in common, or -1. It is called with mu held.
func (all *Loops) index(l *loop) int {
	return slices.IndexFunc(all.common, func(c commonLoop) bool { return c.loop == l })
}

func (all *Loops) isCommon(l *loop) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.index(l) >= 0
}

// retire ends a loop without tasks, and returns nil. If tasks have joined, it returns the loop.
func (all *Loops) retire(l *loop) *loop {
	all.mu.Lock()
	defer all.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.joining) > 0 {
		return l
	}
	if i := all.index(l); i >= 0 {
		all.common = slices.Delete(all.common, i, i+1)
	}
	if l.poller != nil {
		l.poller.Close()
	}
	return nil
}

// regroup is called by a loop at the end of a period, between two iterations. It moves the loop's
// tasks to other loops as their load requires.
func (all *Loops) regroup(l *loop, blocked bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	i, share := all.index(l), l.busy.share
	other := all.leastBusy(l)
	switch {
	case i < 0 && blocked:
	case i < 0 && other == nil:
		all.common = append(all.common, commonLoop{l, share})
	case i < 0:
		other.take(l, share)
	case other != nil && share+other.share < mergeBelow:
		other.take(l, share)
		all.common = slices.Delete(all.common, i, i+1)
	case share > fullAbove && len(l.tasks) > 1 && all.cfg.HasIdleCore != nil && all.cfg.HasIdleCore():
		half := lighterHalf(l.tasks)
		l.release(half...)
		next := all.newLoop(half...)
		all.common[i].share = share // until both have been measured, neither merges
		all.common = append(all.common, commonLoop{next, share})
		go next.run()
	default:
		all.common[i].share = share
	}
}

// leastBusy returns the common loop with the least share, or nil if there is none but l.
func (all *Loops) leastBusy(l *loop) (least *commonLoop) {
	for i := range all.common {
		if c := &all.common[i]; c.loop != l && (least == nil || c.share < least.share) {
			least = c
		}
	}
	return least
}

// take moves all tasks of a loop here, also those that are about to join it.
func (c *commonLoop) take(from *loop, share float64) {
	from.mu.Lock()
	tasks := slices.Concat(from.tasks, from.joining)
	from.joining = nil
	from.remove(tasks...)
	from.mu.Unlock()
	c.share += share
	c.join(tasks)
}

// lighterHalf divides tasks into two groups with about the same work, and returns the group without
// the busiest task.
func lighterHalf(tasks []*Task) (half []*Task) {
	var stays, leaves float64
	byWork := slices.SortedFunc(slices.Values(tasks), func(a, b *Task) int { return cmp.Compare(b.busy.Share, a.busy.Share) })
	for i, t := range byWork {
		if i > 0 && leaves <= stays {
			half, leaves = append(half, t), leaves+t.busy.Share
		} else {
			stays += t.busy.Share
		}
	}
	return half
}

// processorCache reads the processor time of the process for all replicas. The system call adds up
// all threads.
type processorCache struct {
	until, used atomic.Int64
}

// processStart is the origin of the times with which loops measure their work.
var processStart = time.Now()

// processorTime returns the processor time of the process, as it was half a tick ago at most.
func (all *Loops) processorTime() wire.Duration {
	c := &all.processor
	if now := int64(time.Since(processStart)); now >= c.until.Load() {
		c.used.Store(int64(ProcessorTime()))
		c.until.Store(now + int64(times.TickEvery/2))
	}
	return wire.Duration(c.used.Load())
}
