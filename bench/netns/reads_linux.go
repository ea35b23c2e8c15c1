package netns

import (
	"context"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// The measurement of the offload read alone, see [Spec].Read.

const (
	// withoutRead are all offloads but read.
	withoutRead = "ack,broadcast,quorum"
	// readUser is the user as whom the clients of such a measurement log in.
	readUser = "reader"
)

// ReadRow has what a measurement of the offload read adds to a [Row]. It is zero without Spec.Read.
type ReadRow struct {
	// ProcessOn and ProcessOff are the CPU time per operation of the process that leads the first
	// shard, in microseconds. RatioProcess is the median of the pairs.
	ProcessOn    float64 `json:"process_us_on"`
	ProcessOff   float64 `json:"process_us_off"`
	RatioProcess float64 `json:"ratio_process"`
	// HitShare is the share of all reads that a kernel answered, in the runs with the offload.
	HitShare float64 `json:"hit_share"`
}

// readUse is what the leader's process and the clients have counted.
type readUse struct {
	process     time.Duration
	hits, reads uint64
}

func (m *Meter) readUse(leader int) (u readUse, err error) {
	for _, db := range m.dbs {
		s := db.Stats()
		u.hits += s.CachedReads
		u.reads += s.ShortReads + s.LongReads
	}
	u.process, err = m.lab.Nodes()[leader].Process.cpu()
	return u, err
}

// runReads is [Meter.run] after a warm-up of the same length. A switch of the offloads empties the
// kernel's table, and the warm-up fills it again.
func (m *Meter) runReads(ctx context.Context, cfg runner.Config) (*runner.Report, error) {
	leader, _, err := m.lab.Roles(ctx, 0)
	if err != nil {
		return nil, err
	}
	cfg.Warmup = 0
	_, _ = runner.Run(ctx, cfg) // a lasting failure also ends the run
	before, err := m.readUse(leader)
	if err != nil {
		return nil, err
	}
	report, err := m.runOnce(ctx, cfg)
	if err != nil {
		return nil, err
	}
	after, err := m.readUse(leader)
	m.readUses[report] = readUse{after.process - before.process, after.hits - before.hits, after.reads - before.reads}
	return report, err
}

// compareReads is compare for the leader's process.
func (m *measurement) compareReads(on, off []*runner.Report) ReadRow {
	micros := rounds.Figure(func(r *runner.Report) float64 {
		return float64(m.readUses[r].process.Microseconds()) / (r.OpsPerSecond * r.Seconds)
	})
	share := rounds.Figure(func(r *runner.Report) float64 { return part(m.readUses[r].hits, m.readUses[r].reads) })
	return ReadRow{ProcessOn: digits(micros.Of(on).Median), ProcessOff: digits(micros.Of(off).Median),
		RatioProcess: digits(micros.Ratios(on, off).Median), HitShare: share.Of(on).Median}
}
