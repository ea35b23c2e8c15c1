package participant

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/mvcc"
)

// The steady clock. A time to live is a length of real time, and neither other clock measures that:
// the wall clocks can be set, and the shard's clock stands still after they were ahead. The steady
// clock is the time of the entry minus the shift, which is the sum of the steps of the wall clocks.
// The leader notices a step, and logs it before any other entry with the new time.

// steps is what the log knows about the wall clocks. It is zero below [feature.Disks].
type steps struct {
	// Wall is the time of the last entry.
	Wall txn.Timestamp
	// Shift is how far the wall clocks are ahead of the steady clock. Before is what it was until
	// the last step, and Clock the shard's clock at that step.
	Shift, Before, Clock txn.Timestamp
	// Ahead is what the shard's clock showed when it got far ahead, at AheadSince by the steady
	// clock. See [Reader.Reach].
	Ahead, AheadSince txn.Timestamp
}

// digest is 0 below [feature.Disks].
func (s *steps) digest() uint64 {
	if *s == (steps{}) {
		return 0
	}
	var b [48]byte
	for i, t := range [...]txn.Timestamp{s.Wall, s.Shift, s.Before, s.Clock, s.Ahead, s.AheadSince} {
		binary.LittleEndian.PutUint64(b[8*i:], uint64(t))
	}
	return xxhash.Sum64(b[:])
}

// Step records a step of the wall clocks, after which they are ahead of the steady clock by shift.
// It is called before [State.Apply] for the entry that has the step.
func (s *State) Step(proposed, shift txn.Timestamp) {
	if !meaning(s.level).followsWallClocks() {
		t := &s.steps
		t.Wall, t.Shift, t.Before, t.Clock = proposed, shift, t.Shift, s.clock
		s.store.SetShift(shift)
	}
}

// passTime records the time of an entry. If the wall clocks were set back and no leader has noticed
// that, nobody knows how much time has passed. It counts as none, so that no key expires early.
func (s *State) passTime(proposed txn.Timestamp) {
	if meaning(s.level).followsWallClocks() {
		return
	}
	if proposed < s.steps.Wall-times.MaxSetBack {
		s.Step(proposed, s.steps.Shift+proposed-s.steps.Wall)
	}
	s.steps.Wall = proposed
}

// Steady returns the steady clock at the last entry, and how far the wall clocks were ahead of it.
func (r *Reader) Steady() (time, shift txn.Timestamp) {
	return r.steps.Wall - r.steps.Shift, r.steps.Shift
}

// TTLStart returns the time of day from which the times to live count that the last entry has
// committed. That is the commit timestamp, which all participants share, unless it is no time of
// day by the present wall clocks: it is far ahead of them, or they have stepped since the vote.
func (r *Reader) TTLStart(vote, commit txn.Timestamp) txn.Timestamp {
	if !meaning(r.level).followsWallClocks() && (commit > r.proposed+MaxAhead || vote <= r.steps.Clock) {
		return r.proposed
	}
	return commit
}

// putExpiring stores a write that has an expiry, and returns the time of day of that.
func (s *State) putExpiring(w *txn.Write, at txn.Position, vote, commit txn.Timestamp) txn.Timestamp {
	v := mvcc.Version{At: at, Time: commit, Value: w.Value, Expires: w.Expiry.Time(commit)}
	switch {
	case meaning(s.level).followsWallClocks():
	case w.Expiry < 0:
		v.Steady = w.Expiry.Time(max(s.TTLStart(vote, commit)-s.steps.Shift, 0))
	default:
		// Operations and clients keep a time to live by writing the time of day that they have
		// read, perhaps before the last step.
		if old, _ := s.store.Latest(w.Key); v.Expires == old.Expires || v.Expires == old.Steady+s.steps.Before {
			v.Steady = old.Steady
		}
	}
	s.store.PutVersion(w.Key, &v)
	stored, _ := s.store.Latest(w.Key)
	return stored.Expires
}

// sessionTime returns the time by which sessions become idle. That is the shard's clock, unless it
// stands still because it is ahead. So it can go back.
func (r *Reader) sessionTime() txn.Timestamp {
	if !meaning(r.level).followsWallClocks() && r.clock > r.steps.Wall+MaxAhead {
		return r.steps.Wall
	}
	return r.clock
}

// unusedFor returns for how long a session has not been used, or how far the time has gone back.
func (r *Reader) unusedFor(s *session) txn.Timestamp {
	d := r.sessionTime() - s.lastUsed
	return max(d, -d)
}
