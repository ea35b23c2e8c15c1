package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/participant"
)

// Steps of the wall clocks. The time of day at which a time to live ends moves with each step that
// the log of its shard has, and with nothing else.

const stepLogged = "step of the wall clocks in a log"

// steps is what a run knows about the steps of one shard.
type steps struct {
	// list has the shift from each op on, in the order of the ops.
	list []step
	// read is the last op of each generation whose entry was looked at. A replica can enter a
	// generation that the shard never begins.
	read map[wire.Generation]wire.Op
	// undated bounds the commit times from which a time to live may not have counted.
	undated txn.Timestamp
	// mixed says that the steps are those of several shards, see stepsOfKey.
	mixed bool
}

type step struct {
	op    wire.Op
	shift txn.Timestamp
}

// sighting is an expiry that a value had, or should have by its commit time if that is not 0.
type sighting struct {
	key, value      string
	expires, commit txn.Timestamp
}

// shiftAt returns the shift after an op.
func (s *steps) shiftAt(op wire.Op) (shift txn.Timestamp) {
	for _, x := range s.list {
		if x.op <= op {
			shift = x.shift
		}
	}
	return shift
}

// shifts returns all shifts that the shard has had.
func (s *steps) shifts() []txn.Timestamp {
	all := []txn.Timestamp{0}
	for _, x := range s.list {
		all = append(all, x.shift)
	}
	return all
}

func (c *cluster) stepsOf(g wire.ShardID) *steps {
	if c.expiries.steps[g] == nil {
		c.expiries.steps[g] = &steps{read: map[wire.Generation]wire.Op{}}
	}
	return c.expiries.steps[g]
}

// stepsOfKey returns the steps of the shards that have owned a key. A time to live follows only
// those steps of each that fall into its stay there, so mixed steps explain any expiry.
func (c *cluster) stepsOfKey(key string) (all steps) {
	owners := 0
	for g, o := range c.moves.shards {
		if s := c.stepsOf(wire.ShardID(g)); o.ever.HasKey([]byte(key)) {
			owners, all.list, all.undated = owners+1, append(all.list, s.list...), max(all.undated, s.undated)
		}
	}
	all.mixed = owners > 1 && len(all.list) > 0
	return all
}

// readSteps records the steps in the entries that a replica has applied first, and those that its
// state has made.
func (c *cluster) readSteps(h *hosted) {
	s, state := c.stepsOf(h.shard), h.engine.Participant()
	read := max(s.read[state.Generation()], state.Generation().Base())
	if state.Applied() <= read {
		return
	}
	record := func(op wire.Op, shift txn.Timestamp) {
		if shift != s.shiftAt(op) {
			// A vote from before the step can get its commit time from a shard that has stepped
			// already. So the bound is above the clocks before the step, and above those after it.
			steady, ahead := state.Steady()
			s.list, s.undated = append(s.list, step{op, shift}), max(s.undated, max(state.Clock(), steady+ahead)+participant.MaxAhead)
			slices.SortStableFunc(s.list, func(a, b step) int { return cmp.Compare(a.op, b.op) })
			c.situations[stepLogged]++
		}
	}
	var b paxos.Batch
	for op := read + 1; op <= state.Applied(); op++ {
		if body := h.engine.Core().Body(op); body != nil && paxos.DecodeBatch(body, &b) == nil && b.Stepped {
			record(op, txn.Timestamp(b.Shift))
		}
	}
	record(state.Applied(), state.Store().Shift())
	s.read[state.Generation()], s.undated = state.Applied(), max(s.undated, state.Undated())
}

// expiryAt returns the time of day at which a version was to expire after an op.
func (c *cluster) expiryAt(g wire.ShardID, v *mvcc.Version, op wire.Op) txn.Timestamp {
	if v.Steady == 0 {
		return v.Expires
	}
	return v.Steady + c.stepsOf(g).shiftAt(op)
}

// hadExpiry reports whether a version had an expiry at some time.
func (c *cluster) hadExpiry(g wire.ShardID, v *mvcc.Version, expires txn.Timestamp) bool {
	return v.Expires == expires || v.Steady != 0 && slices.Contains(c.stepsOf(g).shifts(), expires-v.Steady)
}

// judgeSightings checks that all expiries of a value are one time: of day, or by the steady clock
// if it was written with a time to live.
//
// "Commit time plus time to live" is one of them only after undated. A time to live counts from the
// time of its entry if the shard's clock is ahead, or if a step lies between vote and commit. The
// client learns neither that time nor whether this was so. The bound also leaves out the commits
// before the first such event. But a replica cannot foresee one, so it computes their expiries as
// in the runs without any, which check all commits. What replicas and watches show of a value is
// still compared, and checkSweeps holds each deletion against it. That a time to live is real time
// across a step is left to the tests of package engine, which know when each key was written.
func (c *cluster) judgeSightings() (wrong error) {
	possible := map[string][]txn.Timestamp{}
	for _, x := range c.expiries.sightings {
		s, times := c.stepsOfKey(x.key), []txn.Timestamp{x.expires}
		if x.commit != 0 && x.commit <= s.undated {
			continue
		}
		if c.expiries.lives[x.value] {
			if s.mixed {
				continue
			}
			times = s.shifts()
			for i := range times {
				times[i] = x.expires - times[i]
			}
		}
		if before, ok := possible[x.value]; ok {
			if times = slices.DeleteFunc(times, func(t txn.Timestamp) bool { return !slices.Contains(before, t) }); len(times) == 0 {
				wrong = cmp.Or(wrong, fmt.Errorf("the value %q expires at %d and at %d", x.value, c.expiries.byValue[x.value], x.expires))
			}
		}
		possible[x.value] = times
	}
	return wrong
}
