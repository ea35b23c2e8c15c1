package server

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/health"
)

// remeasureShare is the divisor of the room for what all journals may grow by between two
// measurements. So a node measures more often as its room ends, however fast it writes.
const remeasureShare = 8

// statDisk returns the size of the file system of a directory, and how much of it is free.
var statDisk = func(dir string) (total, free int64, err error) {
	var s unix.Statfs_t
	err = unix.Statfs(dir, &s)
	return int64(s.Blocks * uint64(s.Bsize)), int64(s.Bavail * uint64(s.Bsize)), err
}

// diskSpace follows the space on the disk of a node, see space_plan.go. Any goroutine may use it.
type diskSpace struct {
	dir    string
	hosted *hostedSet
	// due wakes the goroutine that looks for checkpoints, and outdated the one that measures.
	due, outdated chan struct{}

	plan atomic.Pointer[spacePlan] // nil before the first measurement
	// claims keeps two checkpoints from taking the same room. It is never held during a system
	// call.
	claims sync.Mutex
}

// replicaSpace is the part of a [diskSpace] that concerns one replica.
type replicaSpace struct {
	// estimate is the engine's size of a checkpoint, and excess by how much the last one was
	// larger.
	estimate, excess atomic.Int64
	// old, claimed and saved are those of [diskUse].
	old, claimed, saved atomic.Int64
	// early says that a checkpoint is due for lack of space. unable says that the last one that was
	// due has failed, or could not begin.
	early, unable atomic.Bool
	// dead says that the journal's writes fail or hang.
	dead atomic.Bool
	// measuredAt is the end of the journal when the replica last asked for a measurement. Only its
	// goroutine uses it.
	measuredAt uint64
}

func (r *replicaSpace) checkpoint() int64 { return max(r.estimate.Load()+r.excess.Load(), 0) }

// current returns the latest plan. It is the zero plan if there is no limit.
func (d *diskSpace) current() spacePlan {
	if p := d.plan.Load(); p != nil {
		return *p
	}
	return spacePlan{}
}

func (d *diskSpace) low() bool {
	p := d.plan.Load()
	return p != nil && p.low()
}

// watch measures until the node stops.
func (d *diskSpace) watch(run context.Context) {
	for tick := time.Tick(watchEvery); ; {
		select {
		case <-run.Done():
			return
		case <-tick:
		case <-d.outdated:
		}
		d.measure()
	}
}

// measure makes a new plan, and finds the checkpoints that are due.
func (d *diskSpace) measure() {
	all, wasLow := d.hosted.all(), d.low()
	uses := make([]diskUse, len(all))
	for i, s := range all {
		uses[i] = s.diskUse()
	}
	p := d.newPlan(uses)
	if p.low() {
		// The files come first. Otherwise those that a checkpoint removes meanwhile would count
		// neither as free nor as a gain, and the shard would refuse writes.
		for i, s := range all {
			uses[i].files = diskBytes(JournalDir(d.dir, s.Shard))
		}
		p = d.newPlan(uses)
	}
	due := p.low() && !wasLow
	for i, s := range all {
		early := p.gain(&uses[i]) > 0
		s.space.early.Store(early)
		due = due || early && !uses[i].unable
	}
	d.plan.Store(&p)
	if due {
		wait.Wake(d.due)
	}
}

// newPlan returns the zero plan if the disk tells no size, as some network file systems do.
func (d *diskSpace) newPlan(uses []diskUse) spacePlan {
	total, free, err := statDisk(d.dir)
	if err != nil || total == 0 {
		return spacePlan{}
	}
	return planSpace(total, free, uses)
}

// diskUse returns all but the size of the files.
func (s *hosted) diskUse() diskUse {
	r := &s.space
	use := diskUse{checkpoint: r.checkpoint(), old: r.old.Load(), claimed: r.claimed.Load(), saved: r.saved.Load(), unable: true}
	if s.task.Load() != nil && s.journal != nil {
		use.unwritten, use.unable = s.journal.Stats().Unwritten, r.unable.Load()
	}
	return use
}

// of returns the function from which the engine of a replica learns its space.
func (d *diskSpace) of(s *hosted) engine.Space {
	return func(checkpoint, old int64) (paxos.Space, int) {
		s.space.estimate.Store(checkpoint)
		s.space.old.Store(old)
		p, replicas := d.current(), max(len(d.hosted.all()), 1)
		if end, _ := s.journal.Positions(); int64(end-s.space.measuredAt) > max(p.Room, leastGain)/remeasureShare/int64(replicas) && p.total > 0 {
			s.space.measuredAt = end
			wait.Wake(d.outdated)
		}
		if s.space.dead.Load() { // it has no room now, and nobody can tell for how long
			return paxos.Space{Room: math.MinInt64 / 2, Later: math.MaxInt64 / 2}, replicas
		}
		return p.Space, replicas
	}
}

// noteDead tells the replicas whose writes fail or hang that they have no room. The answers are
// those of all replicas.
func (d *diskSpace) noteDead(state *health.Node) {
	for i := range state.Replicas {
		r := &state.Replicas[i]
		if s := d.hosted.find(r.Group); s != nil && r.Err == nil {
			s.space.dead.Store(state.DiskIsDead(r))
		}
	}
}

// claim takes the room for a checkpoint of a replica, unless it has done so. The reserve has room
// for one checkpoint, so further ones wait unless there is plenty. It is an error if the checkpoint
// does not fit alone.
func (d *diskSpace) claim(s *hosted) (ok bool, err error) {
	d.claims.Lock()
	defer d.claims.Unlock()
	if s.space.claimed.Load() != 0 {
		return true, nil
	}
	p, size, others := d.current(), max(s.space.checkpoint(), 1), int64(0)
	for _, other := range d.hosted.all() {
		others += other.space.claimed.Load()
	}
	switch {
	case p.total == 0:
	case others > 0 && p.Room-others-size < p.lowMark:
		return false, nil
	case !p.fits(size):
		return false, fmt.Errorf("a checkpoint needs %d MiB, and %d MiB are free: %w", size>>20+1, p.Free>>20, unix.ENOSPC)
	}
	s.space.claimed.Store(size)
	return true, nil
}

// release ends the claim of a replica, if it has one, and lets the next checkpoint begin.
func (d *diskSpace) release(s *hosted) {
	if s.space.claimed.Swap(0) != 0 {
		s.space.saved.Store(0)
		s.space.early.Store(false)
		wait.Wake(d.outdated)
	}
}

// describe returns the space for the status.
func (d *diskSpace) describe() health.Space {
	p := d.current()
	return health.Space{Low: p.low(), Free: p.Free, Reserve: p.reserve, Room: p.Room, Later: p.Later}
}
