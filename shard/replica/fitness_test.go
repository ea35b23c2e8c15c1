package replica

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/paxos/times"
)

func TestOnlyALateIterationWithoutWorkIsAStall(t *testing.T) {
	const ms = wire.Millisecond
	for work, want := range map[wire.Duration]fitness.Cause{2 * ms: fitness.Processor, 40 * ms: fitness.None} {
		r := &Replica{fitness: new(fitness.Member), engine: NoopEngine{}}
		NewLoops(LoopsConfig{}).NewTask(r, nil)
		if r.processor.read() <= 0 {
			t.Fatal("the process has used no processor time")
		}
		r.fitness.Enter(0, fitness.Config{Members: 3, Heartbeat: 10 * ms, Election: 100 * ms})
		var now wire.Time
		for turn := range wire.Duration(40) {
			r.processor.read = func() wire.Duration { return turn * work }
			r.dueAt, now = now.Add(10*ms), now.Add(50*ms)
			r.reportLate(Instant{Now: now})
			r.fitness.Tick(now, fitness.Log{})
		}
		if got := r.fitness.Report(now).Cause; got != want {
			t.Errorf("with %d ms of work in each 50, the cause is %v", work/ms, got)
		}
	}
}

// counting is a kernel that has counted the acknowledgements for op 1.
type counting struct{ UserSpace }

func (counting) Acks(to []wire.Op) []wire.Op { return append(to, 1, 1, 1) }

// stallsInTurns stops a leader in each iteration, so that its kernel has counted before it can
// wait.
func stallsInTurns() string {
	const ms = wire.Millisecond
	r := &Replica{fitness: new(fitness.Member), engine: NoopEngine{}}
	o := &r.offload
	o.kernel, o.leads, o.extended, o.entered = counting{}, true, 1, make([]wire.Op, 3)
	r.fitness.Enter(0, fitness.Config{Members: 3, Heartbeat: 10 * ms, Election: 100 * ms})
	var now wire.Time
	for range 100 {
		if r.tickAt = now.Add(times.TickEvery); r.BeforeWait(now) != 0 {
			return "it waits for an op that is chosen"
		}
		now = now.Add(20 * ms)
		r.reportLate(Instant{Now: now})
		r.fitness.Tick(now, fitness.Log{})
	}
	if r.fitness.Report(now).Cause != fitness.Processor {
		return "the stalls are not measured"
	}
	return ""
}

func TestOffloadsHideNoStall(t *testing.T) {
	if wrong := stallsInTurns(); wrong != "" {
		t.Error(wrong)
	}
}

// A leader whose next iteration follows at once needs no deadline.
func TestOnlyAWaitAsksForTheDeadline(t *testing.T) {
	r := &Replica{} // it has no engine to ask
	o := &r.offload
	o.kernel, o.leads, o.extended, o.entered = counting{}, true, 1, make([]wire.Op, 3)
	if wait := r.BeforeWait(0); wait != 0 {
		t.Errorf("it waits %d ns for an op that is chosen", wait)
	}
}
