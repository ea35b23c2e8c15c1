package scale

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/anodekv/anode/bench/lab/netns"
	"github.com/anodekv/anode/bench/runner"
)

// sample has the counters of a cluster at one moment.
type sample struct {
	nodes []netns.Usage
	// clientPackets is what the clients have sent.
	clientPackets int64
	// Each shard counts once in entries and views. Only followers count commands, so each command
	// counts once for each of them.
	entries, views, commands int64
	mostLed                  int
}

func takeSample(ctx context.Context, l *netns.Lab) (s sample, err error) {
	entries, views := make([]uint64, l.Shards()), make([]uint64, l.Shards())
	for i := range l.Nodes() {
		status, err := l.Status(ctx, i)
		if err != nil {
			return s, err
		}
		led := 0
		for _, r := range status.Replicas {
			if r.Error != "" {
				return s, fmt.Errorf("node %s, shard %d: %s", status.Node, r.Shard, r.Error)
			}
			entries[r.Shard], views[r.Shard] = max(entries[r.Shard], r.Log.Chosen), max(views[r.Shard], r.View)
			s.commands += int64(r.Offload.KernelCommands + r.Offload.ProcessCommands)
			if r.Leads {
				led++
			}
		}
		s.mostLed = max(s.mostLed, led)
	}
	for i := range entries {
		s.entries, s.views = s.entries+int64(entries[i]), s.views+int64(views[i])
	}
	s.nodes, s.clientPackets, err = l.Usage()
	return s, err
}

// busiest returns the node that has used the most CPU time since an earlier sample, and that time.
func (s *sample) busiest(before *sample) (node int, cpu time.Duration) {
	for i, u := range s.nodes {
		if used := u.CPU - before.nodes[i].CPU; used > cpu {
			node, cpu = i, used
		}
	}
	return node, cpu
}

// client is the result of one client process.
type client struct {
	runner.Report
	cpu time.Duration
}

// compute fills in the figures of a run. All operations of the clients lie between the samples.
func (r *Row) compute(before, after *sample, clients []client) {
	var ops, cores float64
	var nodesCPU, clientsCPU time.Duration
	for _, c := range clients {
		ops, r.Ops, r.Errors = ops+c.OpsPerSecond*c.Seconds, r.Ops+c.OpsPerSecond, r.Errors+c.Errors+c.Aborted
		r.P99, r.StealPercent = max(r.P99, c.P99Micros), max(r.StealPercent, c.StealPercent)
		// Each process divides the CPU time of the whole machine by its own operations.
		cores, clientsCPU = max(cores, c.CPUMicrosPerOp*c.OpsPerSecond/1e6), clientsCPU+c.cpu
	}
	per := func(n int64) float64 { return float64(n) / ops }
	packets := after.clientPackets - before.clientPackets
	for i, u := range after.nodes {
		was := before.nodes[i]
		nodesCPU, packets = nodesCPU+u.CPU-was.CPU, packets+u.Sent-was.Sent
		r.BusiestPackets = max(r.BusiestPackets, per(u.Sent-was.Sent+u.Received-was.Received))
	}
	node, cpu := after.busiest(before)
	now, was := after.nodes[node], before.nodes[node]
	r.BusiestCPU, r.NodesCPU, r.ClientsCPU = per(cpu.Microseconds()), per(nodesCPU.Microseconds()), per(clientsCPU.Microseconds())
	r.Implied = 1e6 / r.BusiestCPU
	r.BusiestPercent, r.MachinePercent = 100*r.Ops/r.Implied, 100*cores/float64(runtime.NumCPU())
	r.ThrottledPercent = 100 * float64(now.Throttled-was.Throttled) / float64(max(1, now.Periods-was.Periods))
	r.Commands, r.Entries = per(after.commands-before.commands)/(replicas-1), per(after.entries-before.entries)
	r.Packets, r.Elections, r.MostLed = per(packets), after.views-before.views, max(before.mostLed, after.mostLed)
}
