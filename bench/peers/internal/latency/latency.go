// Package latency has the result that "peers latency" writes, and the program plot draws.
package latency

import "github.com/anodekv/anode/bench/runner/rounds"

// File is the name of the file with a [Result].
const File = "latency.json"

// Result has the latencies of all systems on one network.
type Result struct {
	RoundTripMicros float64
	StealPercent    float64 // the maximum of all runs
	Systems         []System
}

// System has the median latencies of the runs of one system, by workload.
type System struct {
	Title  string
	Micros map[string]rounds.Spread
}
