package netns

import (
	"context"
	"math"
	"strings"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// compare computes a row from pairs of runs.
func (m *measurement) compare(on, off []*runner.Report) Row {
	ops := rounds.Ops.Ratios(on, off)
	median := func(f rounds.Figure, runs []*runner.Report) float64 { return digits(f.Of(runs).Median) }
	return Row{Replicas: m.lab.Replicas(), Shards: m.lab.Shards(), Workload: m.work.Config().Name, Batch: m.Batch, Network: m.lab.network(), AttachMode: m.attachMode,
		OpsOn: math.Round(median(rounds.Ops, on)), OpsOff: math.Round(median(rounds.Ops, off)),
		RatioOps: digits(ops.Median), RatioOpsRange: [2]float64{digits(ops.Min), digits(ops.Max)},
		RatioP50: digits(rounds.P50.Ratios(on, off).Median), RatioP99: digits(rounds.P99.Ratios(on, off).Median),
		P50On: median(rounds.P50, on), P50Off: median(rounds.P50, off),
		P99On: median(rounds.P99, on), P99Off: median(rounds.P99, off),
		CPUOn: median(rounds.CPU, on), CPUOff: median(rounds.CPU, off),
		Errors: rounds.Failed(on, off), StealPercent: rounds.Steal.Of(on, off).Max}
}

// compareCore is compare for the leader's core.
func (m *measurement) compareCore(on, off []*runner.Report) (row LeaderRow) {
	medians := func(f rounds.Figure) (float64, float64) { return digits(f.Of(on).Median), digits(f.Of(off).Median) }
	micros := rounds.Figure(func(r *runner.Report) float64 { return m.CoreUse(r).Micros })
	relief := micros.Ratios(off, on)
	row.Relief, row.ReliefRange = digits(relief.Median), [2]float64{digits(relief.Min), digits(relief.Max)}
	row.MicrosOn, row.MicrosOff = medians(micros)
	row.InstructionsOn, row.InstructionsOff = medians(func(r *runner.Report) float64 { return m.CoreUse(r).Instructions })
	row.SystemCallsOn, row.SystemCallsOff = medians(func(r *runner.Report) float64 { return m.CoreUse(r).SystemCalls })
	row.WakeUpsOn, row.WakeUpsOff = medians(func(r *runner.Report) float64 { return m.CoreUse(r).WakeUps })
	row.PacketsOn, row.PacketsOff = medians(func(r *runner.Report) float64 { return m.CoreUse(r).Packets })
	return row
}

// digits rounds to three decimal places.
func digits(x float64) float64 { return math.Round(1e3*x) / 1e3 }

// counts sums up the counters of all replicas.
type counts struct {
	fast, commands     uint64 // on followers
	broadcast, unicast uint64 // log entries that leaders have sent
	counted, acks      uint64 // acknowledgements that the leaders' kernel programs counted, and all that arrived
	// fastProposals are those of all proposals that kernel programs recorded.
	fastProposals, proposals uint64
	armed                    int
}

func (c counts) plus(d counts) counts {
	return counts{c.fast + d.fast, c.commands + d.commands, c.broadcast + d.broadcast, c.unicast + d.unicast,
		c.counted + d.counted, c.acks + d.acks, c.fastProposals + d.fastProposals, c.proposals + d.proposals, c.armed + d.armed}
}

func (c counts) minus(d counts) counts {
	return counts{c.fast - d.fast, c.commands - d.commands, c.broadcast - d.broadcast, c.unicast - d.unicast,
		c.counted - d.counted, c.acks - d.acks, c.fastProposals - d.fastProposals, c.proposals - d.proposals, c.armed}
}

// share returns the share of the work that kernel programs did: of the commands that followers
// acknowledged; without that offload, of the entries that leaders broadcast, or of the
// acknowledgements that leaders counted.
func (c counts) share(offload string) float64 {
	switch {
	case offload == All || strings.Contains(offload, "ack"):
		return part(c.fast, c.commands)
	case strings.Contains(offload, "broadcast"):
		return part(c.broadcast, c.broadcast+c.unicast)
	}
	return part(c.counted, c.acks)
}

func part(fast, all uint64) float64 { return digits(min(1, float64(fast)/float64(max(all, 1)))) }

// count reads the counters of all nodes.
func (l *Lab) count(ctx context.Context) (sum counts, err error) {
	for _, i := range l.Members() {
		s, err := l.Status(ctx, i)
		if err != nil {
			return sum, err
		}
		for _, r := range s.Replicas {
			o := &r.Offload
			commands := o.KernelCommands + o.ProcessCommands
			// The programs also count the acknowledgements that they pass on to user space.
			counted := o.Reasons["counted"] + o.Reasons["repeated"] + o.Reasons["quiet"] + o.Reasons["chosen"]
			sum = sum.plus(counts{fast: o.KernelCommands, commands: commands, broadcast: o.Broadcasts, unicast: o.Unicasts,
				counted: counted, acks: counted + o.Reasons["always"],
				fastProposals: o.Reasons["recorded"], proposals: r.Requests.Recorded})
			if o.Armed {
				sum.armed++
			}
		}
	}
	return sum, nil
}
