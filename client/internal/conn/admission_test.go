package conn

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/batch"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

func newTestAdmission() *admission {
	return &admission{lanes: map[laneID]*lane{}, coord: batch.New(batch.Config{Config: coordinator.Config{Secret: [32]byte{1}, Map: topology.NewMap(4)}})}
}

// admissionScenarios have the names of the mutants that they find.
var admissionScenarios = map[string]func() string{
	"turn-without-end": func() string {
		a := newTestAdmission()
		for g := range wire.ShardID(4) {
			a.add(0, &Call{demand: demand{traits{size: huge}, []wire.ShardID{g}, iterationCost}})
		}
		for want := 3; want >= 0; want-- {
			if more := a.endIteration(); a.waiting != want || more != (want > 0) {
				return fmt.Sprintf("%d calls wait after a turn, want %d; another is due: %v", a.waiting, want, more)
			}
			a.startWaiting(0, func(wire.Time, *Call) {})
		}
		return ""
	},
	"turn-empties-the-lane": func() string {
		c := &Conn{env: env.System{}, admission: *newTestAdmission()}
		c.coord = c.admission.coord
		l := c.admission.lane(laneID{})
		for range 2 * startCalls { // each ends at once, because it is for another layout
			k := &Call{Layout: new(slots.Layout), completed: make(chan struct{}, 1)}
			k.shards = []wire.ShardID{0}
			k.claims = []claim{{lane: l}}
			c.admission.wait(k, l)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.flush(0)
		if c.admission.waiting != startCalls || !c.iterationDue {
			return fmt.Sprintf("%d calls wait after a turn, want %d; another is due: %v", c.admission.waiting, startCalls, c.iterationDue)
		}
		return ""
	},
	"reads-pass-commits": func() string {
		a := newTestAdmission()
		waits := func(t traits) bool { return a.add(0, &Call{demand: demand{t, []wire.ShardID{0}, 1}}) != nil }
		for range WindowCalls + 1 {
			waits(traits{class: coordinator.ClassWrite, purpose: continues})
		}
		if !waits(traits{purpose: beginsUpdate}) || waits(traits{purpose: plain}) {
			return "the first reads of updates must wait for commits, and no others"
		}
		return ""
	},
}

func TestAdmission(t *testing.T) {
	for name, play := range admissionScenarios {
		if wrong := play(); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

// Calls of all kinds come, end and are cancelled at random. None waits for ever, and nothing stays
// in a window.
func TestEveryCallIsAdmitted(t *testing.T) {
	a, r := newTestAdmission(), rand.New(rand.NewPCG(1, 1))
	var running []*Call
	start := func(_ wire.Time, k *Call) { running = append(running, k) }
	var now wire.Time
	for step := 0; step < 500 || len(running)+a.waiting > 0; step++ {
		if step > 100_000 {
			t.Fatalf("%d calls still wait", a.waiting)
		}
		now = now.Add(30 * wire.Millisecond)
		for i := 0; step < 500 && i < 10; i++ {
			k := &Call{demand: demand{traits: traits{class: coordinator.ClassWrite, size: size(r.IntN(5))}, cost: 1 + r.IntN(300)}}
			for range 1 + r.IntN(3) {
				k.addShard(wire.ShardID(r.IntN(4)))
			}
			if full := a.add(now, k); full == nil {
				start(now, k)
			} else if r.IntN(10) == 0 {
				a.stopWaiting(full.waiting.first)
			}
		}
		running = slices.DeleteFunc(running, func(k *Call) bool {
			ends := r.IntN(5) == 0
			if ends {
				a.remove(now, k, r.IntN(5) > 0)
			}
			return ends
		})
		a.startWaiting(now, start)
		a.endIteration()
	}
	for id, l := range a.lanes {
		if l.used != 0 || l.overdue != 0 || l.waiting.len != 0 {
			t.Errorf("lane %v is not empty: %+v", id, l)
		}
	}
}
