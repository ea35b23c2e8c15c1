// Package worktest tests that no iteration of a replica's loop does work that grows with the data.
//
// The test builds itself again, with a statement that raises [Steps] at the beginning of each
// function and each loop body of the replica. So it counts work that nobody has thought of, and
// the product has no counter for it. It does not see the bytes that copy and append move.
//
// It then takes shapes of data through a copy, a checkpoint, a start, a read of the past, a move,
// and the removal of what is old. At ten times the size, the longest iteration of each must stay
// about the same, and the total must grow about tenfold at most. -work.seed draws other shapes.
package worktest

// Steps counts calls and passes through loops. It stays 0 in an ordinary build.
var Steps int
