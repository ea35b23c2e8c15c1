// Package programs has the transactions that the simulator and the torture run with the SDK.
//
// A [Worker] is one client of a history. It runs one [Workload] at a time on a few [Keys], and
// tells a [Recorder] what it has read and written. Package check judges that. Some workloads also
// keep an invariant, and report a violation if a committed transaction has seen it broken.
//
// Workers take time and chance only from their own fields, so a seed can govern them.
package programs
