package conn

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

var wideBounds = boundsOf(traits{class: coordinator.ClassWrite, size: wide})

// rounds fills a window with commits at 16 shards, and completes them together, again and again. It
// returns how many there were in the last round.
func rounds(n int, took func(round int) wire.Duration) int {
	w := newWindow(wideBounds)
	var now wire.Time
	var calls []*Call
	for round := range n {
		calls = fill(&w, now)
		now = now.Add(took(round))
		for _, k := range calls {
			w.succeeded(now, k)
			w.leave(now, k)
		}
	}
	return len(calls)
}

func fill(w *window, now wire.Time) (calls []*Call) {
	for w.hasRoom() {
		k := &Call{demand: demand{cost: 16}, place: place{started: now}}
		w.used += k.cost
		calls = append(calls, k)
	}
	return calls
}

// slower takes a second more in each round, and farther is constant after a fast beginning.
func slower(round int) wire.Duration  { return wire.Duration(round) * wire.Second }
func farther(round int) wire.Duration { return slower(min(round, 1)) }

func wantCalls(got, want int) string {
	if got != want {
		return fmt.Sprintf("%d commits at once, want %d", got, want)
	}
	return ""
}

// narrowLinkStaysShort has a link that carries 50 calls a second.
func narrowLinkStaysShort() string {
	const each = 20 * wire.Millisecond
	w := newWindow(wideBounds)
	var now wire.Time
	var calls []*Call
	for now < wire.Time(120*wire.Second) {
		calls = append(calls, fill(&w, now)...)
		now = now.Add(each)
		w.succeeded(now, calls[0])
		w.leave(now, calls[0])
		calls = calls[1:]
		if queue := wire.Duration(len(calls)) * each; queue > 2*wideBounds.delay {
			return fmt.Sprintf("after %d s the link has a queue of %d ms", now/wire.Time(wire.Second), queue/wire.Millisecond)
		}
	}
	return ""
}

// windowScenarios have the names of the mutants that they find.
var windowScenarios = map[string]func() string{
	"window-never-shrinks": func() string { return wantCalls(rounds(4, slower), 3) },
	"window-cut-for-each":  func() string { return wantCalls(rounds(3, slower), 5) },
	"window-never-grows": func() string {
		return wantCalls(rounds(60, func(int) wire.Duration { return times.SlowCall }), wideBounds.most/16)
	},
	"distance-is-load":      func() string { return wantCalls(rounds(80, farther), wideBounds.most/16) },
	"own-queue-is-distance": narrowLinkStaysShort,
	"overtaken-calls-stay": func() string {
		w := newWindow(wideBounds)
		calls := fill(&w, 1)
		calls[1].started++
		w.succeeded(3, calls[1])
		if !w.isOverdue(wire.Time(wire.Second), calls[0]) {
			return "a call that waits for a lock counts as load"
		}
		return ""
	},
}

func TestAWindowFollowsTheTimeOfItsCalls(t *testing.T) {
	for name, play := range windowScenarios {
		if wrong := play(); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}
