package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// leastStep is the smallest step of the wall clocks that makes a time of day doubtful. Delayed
// messages cause smaller ones.
const leastStep = 5 * participant.MaxAhead

// crossing is a place in a log where the wall clocks pass the time of day that is asked for.
type crossing struct {
	// from and to are the times of day on both sides. stepped: the log says that the clocks were
	// set. hole: the entries in between are missing.
	from, to      txn.Timestamp
	stepped, hole bool
	// shift is how far the wall clocks were ahead of the steady clock there.
	shift txn.Timestamp
	// clock is the shard's clock there. written is the time of the last write that a dump must
	// have, and next that of the first one that it must not have.
	clock, written, next txn.Timestamp
}

// dating finds the crossings of a time of day in a log.
type dating struct {
	span
	at        txn.Timestamp
	crossings []crossing
	written   txn.Timestamp
	// crossed: the clocks were not set back since the last crossing. hole: entries are missing
	// since the last one that was read.
	crossed, hole bool
	// back is the shortest step that took the wall clocks back before a crossing, or 0.
	back txn.Timestamp
}

func (d *dating) reachWall(wall txn.Timestamp, stepped bool) {
	if by := d.wall - wall; by > leastStep && d.wall != twopc.Never {
		if slices.ContainsFunc(d.crossings, func(c crossing) bool { return c.to > wall+leastStep }) {
			d.back = min(cmp.Or(d.back, by), by)
		}
		d.crossed = false
	}
	if !d.crossed && d.wall <= d.at && d.at < wall {
		c := crossing{from: d.wall, to: wall, stepped: stepped && wall-d.wall > leastStep, clock: d.clock, written: d.written, next: twopc.Never}
		if c.shift, c.hole = d.shift, d.hole; d.hole { // only commit times can tell whether the checkpoint after it is early enough
			c.clock, c.written, c.stepped = 0, twopc.Never, d.undated >= d.at
		}
		d.crossed, d.crossings = true, append(d.crossings, c)
	}
	d.hole = false
}

func (d *dating) countWrite() {
	for i := range d.crossings {
		d.crossings[i].next = min(d.crossings[i].next, d.least)
	}
	// The clocks of shards may differ by MaxAhead, so no dump needs the writes of the last moment.
	if d.wall > d.at || d.wall <= d.at-participant.MaxAhead {
		d.written = d.clock
	}
}

// date reads the log from before a time of day to its end.
func (r *replica) date(at txn.Timestamp) *dating {
	d := &dating{at: at}
	d.reach, d.write = d.reachWall, d.countWrite
	first := r.startBefore(at)
	if d.wall = r.starts[first].clocks.clock; d.wall > at {
		d.wall = twopc.Never // the time of day of the checkpoint is not known
	}
	for _, s := range r.starts[first:] {
		if s.clocks.clock < d.clock {
			continue // it is before the hole
		}
		d.clocks, d.least, d.written = s.clocks, s.clocks.clock, s.clocks.clock
		if r.Skim(s.checkpoint, d, func() bool { return false }) == nil {
			break
		}
		d.hole = true
	}
	return d
}

func (d *dating) crossesInHole() bool {
	return slices.ContainsFunc(d.crossings, func(c crossing) bool { return c.hole })
}

// dateBest dates a time of day by the replica that begins before it, and ends last. If that has a
// hole there, another one may have the entries.
func dateBest(replicas []*replica, at txn.Timestamp) *dating {
	replicas = slices.Clone(replicas)
	slices.SortStableFunc(replicas, func(x, y *replica) int {
		return cmp.Or(cmp.Compare(max(x.starts[0].clock, at), max(y.starts[0].clock, at)), cmp.Compare(y.end, x.end))
	})
	best := replicas[0].date(at)
	if best.crossesInHole() {
		for _, r := range replicas[1:] {
			if d := r.date(at); r.starts[0].clock <= at && len(d.crossings) >= len(best.crossings) && !d.crossesInHole() {
				return d
			}
		}
	}
	return best
}

// crossing returns where the time of day really was. If clocks were set back, the log may pass it
// twice. Then one of the crossings is the wrong step, or lies in the time with wrong clocks.
func (d *dating) crossing() (crossing, error) {
	if len(d.crossings) == 0 {
		if d.clock <= d.at || d.undated < d.at {
			return crossing{}, nil // the time is outside of the backup, and no clock is to blame
		}
		return crossing{}, fmt.Errorf("its clock was ahead, and its backup has no entries around that time of day; the last one is of %s", formatTime(d.wall))
	}
	usable := slices.DeleteFunc(slices.Clone(d.crossings), func(c crossing) bool {
		return c.stepped || d.back > 0 && c.to-c.from >= d.back
	})
	first := d.crossings[0]
	switch {
	case len(usable) == 1:
		return usable[0], nil
	case len(usable) > 1:
		return first, errors.New("the clocks of its nodes were set back, and showed that time twice")
	case first.hole:
		return first, fmt.Errorf("its backup has a gap from %s to %s, and its clocks have been wrong", formatTime(first.from), formatTime(first.to))
	case d.wall <= d.at:
		return first, fmt.Errorf("the clocks of its nodes were ahead, and after their correction the backup ends at %s", formatTime(d.wall))
	}
	return first, fmt.Errorf("the clocks of its nodes were wrong, and went from %s to %s", formatTime(first.from), formatTime(first.to))
}

// shifts has the shift of the steady clock at the time of day that is restored, for the shards
// whose clocks may have stepped since. No commit time tells it, because a step does not move the
// shard's clock.
type shifts map[topology.ID]txn.Timestamp

// of returns the shift of a shard, whose state is of that time or a little later.
func (s shifts) of(id topology.ID, state *participant.Reader) txn.Timestamp {
	if shift, ok := s[id]; ok {
		return shift
	}
	return state.Store().Shift()
}

// commitTime returns the commit time up to which transactions belong to a time of day. Both are the
// same, unless clocks were wrong. end is the end of the backup. It fills in then.
func (a *Archive) commitTime(at, end txn.Timestamp, then shifts) (txn.Timestamp, error) {
	if !slices.ContainsFunc(slices.Concat(a.replicas...), func(r *replica) bool { return r.undated >= at }) {
		return at, nil
	}
	const hint = "\nHint: choose another time, or leave --at out for the end of the backup"
	var clock, written txn.Timestamp
	last := end
	for id, replicas := range a.replicas {
		if len(replicas) == 0 {
			continue
		}
		d := dateBest(replicas, at)
		if len(d.crossings) == 0 && (a.info.vacant(topology.ID(id)) || a.info.added(topology.ID(id)) && d.wall > at) {
			continue // it may have had no slots then
		}
		c, err := d.crossing()
		if err != nil {
			return 0, fmt.Errorf("nobody can tell what %v held at %s: %w%s", topology.ID(id), formatTime(at), err, hint)
		}
		if len(d.crossings) == 0 {
			return at, nil
		}
		if !c.hole {
			then[topology.ID(id)] = c.shift
		}
		clock, written, last = max(clock, c.clock), max(written, c.written), min(last, c.next-1)
	}
	switch {
	case clock <= at+participant.MaxAhead:
		return at, nil
	case written > last:
		return 0, fmt.Errorf("the clocks of the shards were ahead at %s, and the order of their commits is not that of the time of day; "+
			"with `backup --follow`, one of the three seconds before usually works%s", formatTime(at), hint)
	}
	return min(clock, last), nil
}

// Lacks returns an error if a dump of the backup's end lacks writes that are more than a moment
// older than its time suggests, because a shard's clock was ahead of the others. end is the time of
// that dump.
func (a *Archive) Lacks(end time.Time) (err error) {
	t := txn.Timestamp(end.UnixNano())
	for id, replicas := range a.replicas {
		if len(replicas) == 0 {
			continue
		}
		r := longest(replicas)
		if r.undated <= t {
			continue
		}
		from := r.starts[r.startBefore(t)]
		s, first := span{clocks: from.clocks, least: from.clocks.clock}, txn.Timestamp(0)
		s.write = func() {
			if first == 0 && s.least > t {
				first = s.wall
			}
		}
		bad := r.Skim(from.checkpoint, &s, func() bool { return first != 0 })
		if off := first - min(t, r.wall); bad != nil || first != 0 && max(off, -off) > 2*leastStep {
			err = errors.Join(err, fmt.Errorf("the backup is not complete: it lacks writes of %v, whose clock was ahead of those of other shards; "+
				"run `anode backup` again while the cluster runs", topology.ID(id)))
		}
	}
	return err
}

// startBefore returns the index of the last start whose clock is not after a time, or else 0.
func (r *replica) startBefore(t txn.Timestamp) (last int) {
	for i, s := range r.starts {
		if s.clocks.clock <= t {
			last = i
		}
	}
	return last
}

// wallAfter returns the time of day of the first entry after a checkpoint, or 0.
func wallAfter(h *journal.History, checkpoint uint64) txn.Timestamp {
	var first span
	_ = h.Skim(checkpoint, &first, func() bool { return first.begin > 0 }) // then there is no entry
	return first.begin
}
