// Package electrode measures what the paper on Electrode (Zhou et al., NSDI 2023) shows: the
// latency of a replicated log at different loads with offloads and without, the gain of each
// offload alone, the CPU time per operation, and a transactional store.
//
// [Measure] writes each [Run] as soon as it has ended, as a row of CSV. The program
// bench/peers/plot reads the rows and draws the figures.
package electrode
