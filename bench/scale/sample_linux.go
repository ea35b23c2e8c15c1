package scale

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/internal/wait"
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

// watch waits, and returns the load of the node that is the busiest meanwhile.
func watch(ctx context.Context, l *netns.Lab, length time.Duration) (percent, throttled float64, err error) {
	began := time.Now()
	before, _, err := l.Usage()
	if err != nil {
		return 0, 0, err
	}
	wait.Sleep(ctx, length)
	after, _, err := l.Usage()
	percent, throttled = busiest(before, after, time.Since(began))
	return percent, throttled, err
}

// busiest returns two percentages of the busiest node: its use of a core, and the periods in which
// it used up its quota.
func busiest(before, after []netns.Usage, took time.Duration) (percent, throttled float64) {
	for i, u := range after {
		if was := before[i]; 100*float64(u.CPU-was.CPU)/float64(took) > percent {
			percent = 100 * float64(u.CPU-was.CPU) / float64(took)
			throttled = 100 * float64(u.Throttled-was.Throttled) / float64(max(1, u.Periods-was.Periods))
		}
	}
	return percent, throttled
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
		ops, r.Errors = ops+c.OpsPerSecond*c.Seconds, r.Errors+c.Errors+c.Aborted
		// The last operation of each caller ends after the run. With quotas these are many.
		r.Ops += c.OpsPerSecond - float64(c.Clients)/c.Seconds
		r.P99, r.StealPercent = max(r.P99, c.P99Micros), max(r.StealPercent, c.StealPercent)
		// Each process divides the CPU time of the whole machine by its own operations.
		cores, clientsCPU = max(cores, c.CPUMicrosPerOp*c.OpsPerSecond/1e6), clientsCPU+c.cpu
	}
	per := func(n int64) float64 { return float64(n) / ops }
	packets := after.clientPackets - before.clientPackets
	for i, u := range after.nodes {
		was := before.nodes[i]
		nodesCPU, packets = nodesCPU+u.CPU-was.CPU, packets+u.Sent-was.Sent
		r.BusiestCPU = max(r.BusiestCPU, per((u.CPU - was.CPU).Microseconds()))
		r.BusiestPackets = max(r.BusiestPackets, per(u.Sent-was.Sent+u.Received-was.Received))
	}
	r.NodesCPU, r.ClientsCPU = per(nodesCPU.Microseconds()), per(clientsCPU.Microseconds())
	r.Implied, r.MachinePercent = 1e6/r.BusiestCPU, 100*cores/float64(runtime.NumCPU())
	r.Commands, r.Entries = per(after.commands-before.commands)/(replicas-1), per(after.entries-before.entries)
	r.Packets, r.Elections, r.MostLed = per(packets), after.views-before.views, max(before.mostLed, after.mostLed)
}
