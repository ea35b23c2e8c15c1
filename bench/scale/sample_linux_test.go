package scale

import (
	"runtime"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner"
)

// Two clients commit 1,000 operations, all but 20 of them within 2 s. The second node is the
// busiest in this run, although the first has used more since it started.
func TestCompute(t *testing.T) {
	const ms = time.Millisecond
	before := sample{clientPackets: 70, entries: 10, views: 1, commands: 40, mostLed: 1, nodes: []netns.Usage{
		{CPU: 900 * ms, Sent: 100, Received: 100}, {CPU: 100 * ms, Periods: 50, Throttled: 5}}}
	after := sample{clientPackets: 570, entries: 260, views: 2, commands: 6040, mostLed: 2, nodes: []netns.Usage{
		{CPU: 950 * ms, Sent: 1100, Received: 2100, Periods: 100}, {CPU: 300 * ms, Sent: 500, Received: 700, Periods: 150, Throttled: 85}}}
	clients := []client{
		{runner.Report{Clients: 10, OpsPerSecond: 100, Seconds: 2, P99Micros: 70, CPUMicrosPerOp: 5000, StealPercent: 1, Errors: 1}, 10 * ms},
		{runner.Report{Clients: 10, OpsPerSecond: 400, Seconds: 2, P99Micros: 60, CPUMicrosPerOp: 1250, Aborted: 2}, 20 * ms}}
	want := Row{Ops: 490, Implied: 5000, P99: 70, BusiestCPU: 200, NodesCPU: 250, ClientsCPU: 30,
		Commands: 3, Entries: 0.25, Packets: 2, BusiestPackets: 3,
		MachinePercent: 50 / float64(runtime.NumCPU()), StealPercent: 1, MostLed: 2, Elections: 1, Errors: 3}
	if percent, throttled := busiest(before.nodes, after.nodes, 2*time.Second); percent != 10 || throttled != 80 {
		t.Errorf("the busiest node used %v %% of a core, and was throttled in %v %% of the periods", percent, throttled)
	}
	var got Row
	if got.compute(&before, &after, clients); got != want {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
