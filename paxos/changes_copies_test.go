package paxos

import (
	"slices"
	"testing"
)

// fiveCopies returns the answers of a group of five, as replica 0 has them. nil is no answer.
func fiveCopies(replies ...*FormReply) *copies {
	m, _ := membersNamed([]string{"0", "1", "2", "3", "4"}, "0")
	all := &copies{members: &m}
	for r, reply := range replies {
		if reply != nil {
			all.others[r] = &formAnswer{FormReply: *reply}
		}
	}
	all.own, all.others[0] = all.others[0], nil
	return all
}

// coldStartsWrongly returns a case in which a cold start misjudges a log that ends with a change.
func coldStartsWrongly() string {
	holds := func(disk uint64, status Status) *FormReply {
		return &FormReply{Formation: Formation{DiskID: disk}, Status: status, Copy: Copy{View: 1, Op: 9}, Stayers: []uint64{1, 0, 0, 4, 5}}
	}
	lacks := func(damaged bool) *FormReply {
		return &FormReply{Status: Recovering, Copy: Copy{View: 2, Op: 8, Damaged: damaged}}
	}
	for name, c := range map[string]struct {
		second, last *FormReply
		may          bool
	}{
		"all that stay answer":                {holds(2, Recovering), holds(5, Changing), true},
		"one that stays is silent":            {holds(2, Recovering), nil, false},
		"one that stays has another disk":     {holds(2, Recovering), holds(6, Recovering), false},
		"one that stays can still enter":      {holds(2, Recovering), holds(5, Normal), false},
		"a later view has dropped the change": {lacks(false), nil, true},
		"a damaged copy may have lost it":     {lacks(true), nil, false},
	} {
		if fiveCopies(holds(1, Recovering), c.second, holds(3, Recovering), holds(4, Recovering), c.last).nobodyEnters() != c.may {
			return name
		}
	}
	return ""
}

func TestAColdStartWaitsForThoseThatMayEnter(t *testing.T) {
	if wrong := coldStartsWrongly(); wrong != "" {
		t.Error("wrong if", wrong)
	}
}

// bestOfKept returns a complaint if a kept log vouches for the entries of an overtaken leader.
func bestOfKept() string {
	lost := &FormReply{NewDisk: true}
	leader := &FormReply{Copy: Copy{View: (Epoch(1)).First() + 2, Op: 4, Chosen: 2}}
	kept := &FormReply{Copy: Copy{Op: 3, Chosen: 3, Damaged: true}}
	if best := fiveCopies(leader, kept, lost, lost, lost).best(); best.Replica != 1 || best.Op != 3 {
		return "the group goes on with op 3 of the leader, which may not be the chosen one"
	}
	return ""
}

func TestAKeptLogVouchesOnlyForItself(t *testing.T) {
	if wrong := bestOfKept(); wrong != "" {
		t.Error(wrong)
	}
}

// A source that restarts can know less to be chosen, and then has only an earlier snapshot.
func TestAPartOfALaterSnapshotIsGivenUpWhenItsSourceRestarts(t *testing.T) {
	timing, limits := DefaultTiming(), DefaultLimits()
	log := newLog(0, nil, &limits)
	var r receiver
	r.begin(Learn, Guest, 0, 0, 100, &timing)
	arrives := func(op Op, incarnation Incarnation) arrival {
		m := Message{}
		m.Op, m.Incarnation = op, incarnation
		return r.addChunk(1, &m, &SnapshotChunk{Purpose: Learn, Data: []byte("part"), Left: 1}, &log, new(chunkBuffer), &timing)
	}
	got := []arrival{arrives(33, 1), arrives(32, 1), arrives(32, 2), arrives(32, 2)}
	if want := []arrival{taken, outOfOrder, outdated, taken}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A source has left the group and is a learner now, with a new disk and an earlier snapshot.
func TestAPartOfALaterSnapshotIsGivenUpWhenItsSourceIsReplaced(t *testing.T) {
	timing, limits := DefaultTiming(), DefaultLimits()
	log := newLog(0, nil, &limits)
	for _, first := range []Incarnation{1, 2} {
		var r receiver
		r.begin(Learn, Guest, 0, 0, 100, &timing)
		arrives := func(now Time, op Op, incarnation Incarnation) arrival {
			m := Message{}
			m.Op, m.Incarnation = op, incarnation
			return r.addChunk(now, &m, &SnapshotChunk{Purpose: Learn, Data: []byte("part"), Left: 1}, &log, new(chunkBuffer), &timing)
		}
		later := Time(2).Add(timing.Election)
		got := []arrival{arrives(1, 33, first), arrives(2, 32, 1), arrives(later, 32, 1), arrives(later, 32, 1)}
		if want := []arrival{taken, outOfOrder, outdated, taken}; !slices.Equal(got, want) {
			t.Errorf("after incarnation %d: got %v, want %v", first, got, want)
		}
	}
}
