package fastpath

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

const ms = wire.Millisecond

// rules return what is wrong. Each must fail on its mutants.
var rules = []struct {
	mutants string
	check   func() string
}{
	{"earlier-question-confirms any-tag-confirms any-view-confirms any-epoch-confirms any-incarnation-confirms " +
		"confirmation-counts-twice leader-confirms-itself strangers-confirm", onlyTrueFollowersConfirm},
	{"silent-follower-asked", theFastestAreAsked},
	{"queues-ignored useless-proposals", queuesChooseTheSlowPath},
	{"distance-stays-a-queue queue-is-distance chance-is-distance shrinking-queue-is-distance", onlySteadyTimesAreDistance},
	{"distance-never-grows queues-end-distance burst-is-distance rare-calls-show-nothing", distanceFollowsTheNetwork},
	{"far-shard-is-a-queue each-shard-learns-alone", shardsHaveTheirOwnDistance},
	{"proposal-slows-its-rival", nearProposalsMustGain},
	{"span-of-last-read span-across-generations", spansEndAtChanges},
	{"new-answer-may-be-stale old-answers-may-be-stale shards-of-one-read-untested", windowsAdmitPairs},
	{"clock-of-earlier-op", clocksBoundOps},
}

func TestRules(t *testing.T) {
	for _, r := range rules {
		if wrong := r.check(); wrong != "" {
			t.Error(wrong)
		}
	}
}

func onlyTrueFollowersConfirm() string {
	m := Members{View: wire.Epoch(5).First(), Size: 5, Incarnations: [wire.MaxReplicas]wire.Incarnation{7, 7, 7, 7, 7}}
	for name, c := range map[string]struct {
		by   wire.ReplicaID
		flaw func(*wire.Confirmation)
	}{
		"":                    {2, func(*wire.Confirmation) {}},
		"an earlier question": {2, func(a *wire.Confirmation) { a.Number-- }},
		"no question":         {2, func(a *wire.Confirmation) { a.Number++ }},
		"another process":     {2, func(a *wire.Confirmation) { a.Tag++ }},
		"another view":        {2, func(a *wire.Confirmation) { a.View++ }},
		"another epoch":       {2, func(a *wire.Confirmation) { a.View = 0 }},
		"another incarnation": {2, func(a *wire.Confirmation) { a.Incarnation-- }},
		"the same follower":   {1, func(*wire.Confirmation) {}},
		"the leader":          {0, func(*wire.Confirmation) {}},
		"a learner":           {5, func(a *wire.Confirmation) { a.Incarnation = 0 }},
		"a guest":             {1000, func(*wire.Confirmation) {}},
	} {
		fs := Followers{Tag: 9, members: m, number: 1}
		q, _, _ := fs.Ask(0, ms, nil)
		a := q
		a.View, a.Incarnation = m.View, 7
		fs.Answered(0, 1, &a)
		c.flaw(&a)
		if fs.Answered(0, c.by, &a); fs.Confirm(q.Number, &m) != (name == "") {
			return fmt.Sprintf("the second answer %q is judged wrongly", name)
		}
	}
	return ""
}

func theFastestAreAsked() string {
	type ids = []wire.ReplicaID
	fs, now := Followers{members: Members{Size: 3}}, wire.Time(0)
	for i, step := range []struct {
		pause  wire.Duration
		to     ids
		enough bool
		took   [3]wire.Duration // 0 is silence
		view   wire.View
	}{
		{0, ids{1, 2}, true, [3]wire.Duration{1: 2 * ms, 2: ms}, 0},
		{10 * ms, ids{2}, true, [3]wire.Duration{2: 3 * ms}, 0},
		{10 * ms, ids{1}, true, [3]wire.Duration{}, 0},
		{10 * ms, ids{2}, true, [3]wire.Duration{2: ms}, 1},
		{10 * ms, nil, false, [3]wire.Duration{}, 0},
		{times.AskAllEvery, ids{1, 2}, false, [3]wire.Duration{1: ms}, 0},
		{10 * ms, ids{1}, true, [3]wire.Duration{}, 0},
	} {
		now = now.Add(step.pause)
		a, to, enough := fs.Ask(now, 5*ms, nil)
		if a.View = step.view; !slices.Equal(to, step.to) || enough != step.enough {
			return fmt.Sprintf("question %d goes to %v, enough: %v", i, to, enough)
		}
		for _, r := range to {
			if step.took[r] != 0 {
				fs.Answered(now.Add(step.took[r]), r, &a)
			}
		}
	}
	return ""
}

func queuesChooseTheSlowPath() string {
	var r Rule
	for i, step := range []struct {
		calls       int
		took, saves wire.Duration
		fast        bool
	}{{100, 60 * ms, 30 * ms, true}, {2, 500 * ms, ms, true}, {100, 12 * ms, ms, false}, {2, 2 * ms, ms, false}, {10, 2 * ms, ms, true},
		{100, 10 * ms, ms, false}, {10, 2 * ms, ms, true}} {
		for range step.calls {
			r.Took(0, step.took, step.saves)
		}
		if r.Fast() != step.fast {
			return fmt.Sprintf("step %d, %+v: the other way", i, step)
		}
	}
	if r.Proposed(ms, 2*ms); !r.Fast() {
		return "a proposal that has saved half of the time ends the short way"
	}
	if r.Proposed(ms, ms+ms/10); r.Fast() {
		return "proposals go on although the logs are as fast"
	}
	return ""
}

func onlySteadyTimesAreDistance() string {
	for _, row := range []struct {
		millis []wire.Duration
		paths  string // after each read of a new client: s is the fast path, l the slow one
	}{
		{[]wire.Duration{100, 104, 99, 101, 300, 100}, "sllsss"},
		{[]wire.Duration{100, 100, 100, 130, 100, 100, 100, 130}, "sllllsss"},
		{[]wire.Duration{400, 300, 200, 150, 100, 70}, "slllll"},
		{[]wire.Duration{100, 101, 200, 100, 102, 150, 100}, "sllllll"},
	} {
		var shard rtt.Unqueued
		r, paths := Rule{Reads: true}, ""
		for _, took := range row.millis {
			r.TookAt(0, &shard, took*ms, ms/10)
			paths += map[bool]string{true: "s", false: "l"}[r.Fast()]
		}
		if paths != row.paths {
			return fmt.Sprintf("after reads of %d ms the ways are %s, want %s", row.millis, paths, row.paths)
		}
	}
	return ""
}

// A commit through the log takes 80 microseconds, and 120 beside its proposal.
func nearProposalsMustGain() string {
	const us = wire.Microsecond
	var r Rule
	r.Failed()
	for _, step := range []struct {
		answered    wire.Duration
		least, most int
	}{{85 * us, 1, 10}, {50 * us, 1000 - maxPause, 1000}} {
		proposals := 0
		for range 1000 {
			if !r.Fast() {
				r.Took(0, 80*us, 40*us)
				continue
			}
			proposals++
			r.Took(0, step.answered, 40*us)
			r.Proposed(step.answered, 120*us)
		}
		if proposals < step.least || proposals > step.most {
			return fmt.Sprintf("%+v: %d proposals", step, proposals)
		}
	}
	return ""
}

func spansEndAtChanges() string {
	first := Always().And(Span{2, 5})
	if !first.And(Span{5, 9}).Holds() || first.And(Span{6, 9}).Holds() || first.And(Span{}).Holds() {
		return "a second read is not compared with the beginning of the first"
	}
	var h Heard
	for op := range wire.Op(1000) {
		h.Add(op+1, Tick(op+1))
	}
	for op := wire.Op(1); op <= 1000; op++ {
		if at, _ := h.Since(op); at < Tick(op) || (op == 1 || op > 1000-maxNews/2) && at != Tick(op) {
			return fmt.Sprintf("op %d was known at %d", op, at)
		}
	}
	h.Add(wire.Generation(1).Base()+1, 2000)
	if at, _ := h.Since(1); at != 2000 {
		return "an op of a lost generation counts"
	}
	return ""
}

func TestTerms(t *testing.T) {
	want := Terms{true, 3 * ms, Members{1 << 50, 3, [wire.MaxReplicas]wire.Incarnation{1, 1 << 31, 300}}}
	b := want.Append(nil)
	for n := 1; n <= len(b); n++ {
		if got, ok := ParseTerms(b[:n]); ok != (n == len(b)) || ok && got != want {
			t.Errorf("%d of %d bytes: %+v, %v", n, len(b), got, ok)
		}
	}
	for _, size := range []byte{0, wire.MaxReplicas + 1} {
		if _, ok := ParseTerms(append([]byte{size<<1 | 1}, make([]byte, 20)...)); ok {
			t.Errorf("terms of %d members", size)
		}
	}
}

func TestRememberedTermsEqualFreshOnes(t *testing.T) {
	first := (&Terms{Saves: 5, Members: Members{View: 7, Size: 3}}).Append(nil)
	second := (&Terms{Saves: 5, Members: Members{View: 8, Size: 3}}).Append(nil)
	var last LastTerms
	var datagram []byte // it is reused
	for i, b := range [][]byte{nil, first, first, second, second[:2], second[:2], second, nil, first} {
		datagram = append(datagram[:0], b...)
		got, ok := last.Parse(datagram)
		if want, valid := ParseTerms(b); got != want || ok != valid {
			t.Errorf("answer %d: %+v and %v, want %+v and %v", i, got, ok, want, valid)
		}
	}
}
