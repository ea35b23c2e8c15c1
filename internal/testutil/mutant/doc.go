// Package mutant puts known bugs back into the code, one at a time, to see that a test finds each.
//
// The product's sources hold no trace of a mutant. A package describes its mutants as edits of its
// sources in testdata/mutants.txt:
//
//	old-view-counts: a leader counts acknowledgements of older views
//	accept.go
//	 	switch {
//	-	case m.View < c.promised:
//	+	case m.View < c.promised && !mutant.On("old-view-counts"):
//
// An entry begins with the names of its mutants, each with what goes wrong, which an indented line
// can continue. Then follow edits, each under the name of its file: lines that begin with "-" are
// replaced by those that begin with "+", and lines that begin with a space show the place. The old
// lines must occur once in the file; indentation does not matter. "#" begins a comment, and an
// empty line ends an edit.
//
// `make mutants` builds the tests with all edits, by go test -overlay. In that build [On] tells
// which mutant is switched on: the one that a test has [Set], or the one that the environment
// variable ANODE_MUTANT of a process names. Edits of C sources need no switch, because package bpf
// compiles them one at a time.
//
// An edit that no longer fits its source fails TestEditsApply.
//
// Most mutants leave out one rule of a protocol. Those with the number of a "known bug" come from:
//
//   - 1 to 8: Electrode's code
//   - 11 to 14, 17: Viewstamped Replication
//   - 15, 16, 25: Multi-Paxos, leases, quorums
//   - 18, 22, 23: optimistic concurrency control, two-phase commit, clients
//   - 21: TAPIR's code
//   - 26 to 28, 30: anode. In 30, data for an address went to its client with the newest
//     connection.
package mutant
