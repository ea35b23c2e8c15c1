package fastpath

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// Followers is what one client has asked the followers of one shard, and what they have answered.
type Followers struct {
	// Tag is a random number that tells the questions from those of other processes.
	Tag     uint64
	number  uint64  // of the last question
	members Members // of the leader's last answer; they only decide who is asked
	allAt   wire.Time
	each    [wire.MaxReplicas]follower
}

type follower struct {
	// number is the highest among the questions that it has answered. The next three are of that
	// answer.
	number      uint64
	view        wire.View
	incarnation wire.Incarnation
	took        wire.Duration
	// owes means that it has been silent since a question at askedAt.
	owes    bool
	askedAt wire.Time
}

// delay returns how long the next answer will probably take.
func (f *follower) delay(now wire.Time) wire.Duration {
	if f.owes {
		return max(f.took, now.Sub(f.askedAt))
	}
	return f.took
}

// SetMembers takes the members that a leader has named.
func (fs *Followers) SetMembers(m *Members) {
	if fs.members != *m {
		fs.members, fs.allAt = *m, 0
	}
}

// Ask makes a question, and appends its receivers to a list: usually the f fastest followers.
// enough reports whether f are expected to confirm within a time. Otherwise reads take the slow
// path.
func (fs *Followers) Ask(now wire.Time, within wire.Duration, to []wire.ReplicaID) (q wire.Confirmation, _ []wire.ReplicaID, enough bool) {
	m, all, fit := &fs.members, now >= fs.allAt, 0
	for r := range m.Size {
		if r == m.leader() {
			continue
		}
		if f := &fs.each[r]; (f.number == 0 || fs.follows(r, m)) && f.delay(now) <= within {
			fit++
		} else if !all {
			continue
		}
		to = append(to, wire.ReplicaID(r))
	}
	switch enough = fit >= wire.MaxFailures(m.Size); {
	case all:
		fs.allAt = now.Add(times.AskAllEvery)
	case enough:
		slices.SortFunc(to, func(a, b wire.ReplicaID) int {
			x, y := &fs.each[a], &fs.each[b]
			return cmp.Or(cmp.Compare(x.delay(now), y.delay(now)), cmp.Compare(y.number, x.number))
		})
		to = to[:wire.MaxFailures(m.Size)]
	default:
		to = to[:0]
	}
	for _, r := range to {
		if f := &fs.each[r]; !f.owes {
			f.owes, f.askedAt = true, now
		}
	}
	fs.number++
	return wire.Confirmation{Tag: fs.Tag, Number: fs.number, Asked: now}, to, enough
}

// Answered records an answer. It returns false if that says nothing new, or if nobody has asked.
func (fs *Followers) Answered(now wire.Time, by wire.ReplicaID, a *wire.Confirmation) bool {
	if a.Tag != fs.Tag || a.Number > fs.number || int(by) >= len(fs.each) || a.Number <= fs.each[by].number {
		return false
	}
	fs.each[by] = follower{number: a.Number, view: a.View, incarnation: a.Incarnation, took: now.Sub(a.Asked)}
	return true
}

// Confirm reports whether f followers among some members have named their view, in answer to a
// question or to a later one. That counts for the calls that had begun when the question was sent.
func (fs *Followers) Confirm(question uint64, m *Members) bool {
	count := 0
	for r := range m.Size {
		if r != m.leader() && fs.each[r].number >= question && fs.follows(r, m) {
			count++
		}
	}
	return count >= wire.MaxFailures(m.Size)
}

// follows reports whether the last answer of a replica agrees with the leader. The view contains
// generation and configuration. An earlier incarnation does not know what its successor has voted.
func (fs *Followers) follows(r int, m *Members) bool {
	return fs.each[r].view == m.View && fs.each[r].incarnation == m.Incarnations[r]
}
