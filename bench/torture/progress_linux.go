package torture

import (
	"context"
	"time"

	"github.com/anodekv/anode/bench/history"
)

// calmProcess is the number of the process with the calm load. No round has so many others.
const calmProcess = 999

// judgeProgress runs a calm load on a cluster without faults. Its transactions become a part of the
// round's history, with a violation for each that has not committed.
func (r *run) judgeProgress(ctx context.Context, round int) error {
	spec := history.LoadSpec{Cluster: r.cluster, Round: round, Process: calmProcess, Seed: r.Plan.LoadSeed(round, calmProcess),
		Calm: true, Workers: 8, Connections: 3, Pause: 2 * time.Millisecond}
	tally, err := perform[history.Tally](ctx, r, task{Load: &loadTask{Spec: spec, Dir: r.roundDir(round)}})
	if err != nil {
		return err
	}
	r.report.Tally.Add(tally)
	r.say("round %d: without faults %d committed, and %d did not", round, tally.Committed, tally.Aborted+tally.Unknown)
	return r.rest(ctx)
}
