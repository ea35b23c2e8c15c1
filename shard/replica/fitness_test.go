package replica

import (
	"testing"

	"github.com/anodekv/anode/internal/paxos/fitness"
	"github.com/anodekv/anode/paxos/wire"
)

func TestOnlyALateTurnWithoutWorkIsAStall(t *testing.T) {
	const ms = wire.Millisecond
	for work, want := range map[wire.Duration]fitness.Cause{2 * ms: fitness.Processor, 40 * ms: fitness.None} {
		r := &Replica{fitness: new(fitness.Member)}
		if NewLoop(r, nil, nil); r.processor.read() <= 0 {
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
