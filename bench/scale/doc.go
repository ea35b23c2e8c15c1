// Package scale measures on one machine how throughput grows with the number of nodes.
//
// Each node is held to the same small share of a core, so it stands for a slow machine of its own.
// Callers and keys grow with the nodes. The quotas add latency, and all nodes share the caches. So
// a [Row] also has the throughput that the CPU time of the busiest node implies, and counts that do
// not depend on the machine.
//
// The program bench/peers/plot draws a [Result].
package scale
