package netns

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/runner"
)

// compare computes a row from pairs of runs.
func (m *measurement) compare(on, off []*runner.Report) *Row {
	each := func(reports []*runner.Report, f func(*runner.Report) float64) (out []float64) {
		for _, r := range reports {
			out = append(out, f(r))
		}
		return out
	}
	ratios := func(f func(*runner.Report) float64) []float64 {
		a, b := each(on, f), each(off, f)
		for i := range a {
			a[i] /= b[i]
		}
		return a
	}
	ops := func(r *runner.Report) float64 { return r.OpsPerSecond }
	cpu := func(r *runner.Report) float64 { return r.CPUMicrosPerOp }
	p50 := func(r *runner.Report) float64 { return r.P50Micros }
	p99 := func(r *runner.Report) float64 { return r.P99Micros }
	all := ratios(ops)
	row := &Row{Replicas: m.lab.Replicas(), Shards: m.lab.Shards(), Workload: m.work.Config().Name, Batch: m.Batch, Network: m.lab.network(), AttachMode: m.attachMode,
		OpsOn: math.Round(median(each(on, ops))), OpsOff: math.Round(median(each(off, ops))),
		RatioOps: digits(median(all)), RatioOpsRange: [2]float64{digits(slices.Min(all)), digits(slices.Max(all))},
		RatioP50: digits(median(ratios(p50))), RatioP99: digits(median(ratios(p99))),
		P50On: digits(median(each(on, p50))), P50Off: digits(median(each(off, p50))),
		P99On: digits(median(each(on, p99))), P99Off: digits(median(each(off, p99))),
		CPUOn: digits(median(each(on, cpu))), CPUOff: digits(median(each(off, cpu)))}
	for _, r := range slices.Concat(on, off) {
		row.Errors += r.Errors + r.Aborted
		row.StealPercent = max(row.StealPercent, r.StealPercent)
	}
	return row
}

func median(all []float64) float64 {
	all = slices.Sorted(slices.Values(all))
	n := len(all)
	return (all[(n-1)/2] + all[n/2]) / 2
}

// digits rounds to three decimal places.
func digits(x float64) float64 { return math.Round(1e3*x) / 1e3 }

// counts sums up the counters of all replicas.
type counts struct {
	fast, commands     uint64 // on followers
	broadcast, unicast uint64 // log entries that leaders have sent
	counted, acks      uint64 // acknowledgements that the leaders' kernel programs counted, and all that arrived
	armed              int
}

func (c counts) plus(d counts) counts {
	return counts{c.fast + d.fast, c.commands + d.commands, c.broadcast + d.broadcast, c.unicast + d.unicast,
		c.counted + d.counted, c.acks + d.acks, d.armed}
}

func (c counts) minus(d counts) counts {
	return counts{c.fast - d.fast, c.commands - d.commands, c.broadcast - d.broadcast, c.unicast - d.unicast,
		c.counted - d.counted, c.acks - d.acks, c.armed}
}

// share returns the share of the work that kernel programs did: of the commands that followers
// acknowledged; without that offload, of the entries that leaders broadcast, or of the
// acknowledgements that leaders counted.
func (c counts) share(offload string) float64 {
	part := func(fast, all uint64) float64 { return digits(min(1, float64(fast)/float64(max(all, 1)))) }
	switch {
	case offload == All || strings.Contains(offload, "ack"):
		return part(c.fast, c.commands)
	case strings.Contains(offload, "broadcast"):
		return part(c.broadcast, c.broadcast+c.unicast)
	}
	return part(c.counted, c.acks)
}

// count reads the counters of all nodes.
func (l *Lab) count(ctx context.Context) (sum counts, err error) {
	for i := range l.Nodes() {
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
				counted: counted, acks: counted + o.Reasons["always"], armed: sum.armed + b2i(o.Armed)})
		}
	}
	return sum, nil
}

func b2i(b bool) int {
	if b {
		return 1
	}
	return 0
}
