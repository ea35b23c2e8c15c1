// Package check checks histories that clients have recorded. A [History] is a list of transactions.
// Each one has the times at which it began and ended, what it read and wrote, and its outcome.
//
//   - [Registers] checks that each key alone is a linearizable register. It uses porcupine.
//   - [Transactions] checks that all transactions together are strictly serializable.
//   - [Attempts] checks that transactions which did not commit have read consistent states.
//   - [Bank] checks that every committed read of all accounts finds the same total.
//   - [ExactlyOnce] checks that a list contains each acknowledged token once, and no token of an
//     aborted transaction.
//   - [Counter] checks that a counter contains each acknowledged increment once, and each one with
//     an unknown outcome at most once.
//
// The checks follow three rules:
//
//   - They use only values and the clients' clock. They do not trust the versions and timestamps
//     that the store reports.
//   - They never reject a correct history. What they cannot decide, they leave out and count in
//     [Verdict].Note.
//   - A check that had nothing to check, or did not finish in time, has failed.
//
// # How Transactions works
//
// Each write of a key creates a version, and so does each delete. The state before the first write
// is a version without a value.
//
// First, the checker orders the versions of each key. It matches each read with the version that
// the transaction saw. If a transaction reads a key and then writes it, the version that it read
// comes directly before the one that it wrote. This links versions into chains. If values are
// unique and every writer reads first, there is one chain, which is the complete order.
//
// Otherwise the checker uses real time to order the chains, like the zones of Gibbons and Korach.
// No other version comes between the versions of a chain. So if any writer or reader of one chain
// ended before any of another chain began, the whole first chain comes before the second.
//
// Several versions can explain a read, for example of an absent key after two deletes, or of a
// value that was written twice. The checker then rules out the versions that are impossible.
//
// Second, it builds a graph of the transactions. An edge from one transaction to another has one of
// these kinds:
//
//	ww  the second overwrote what the first wrote
//	wr  the second read what the first wrote
//	rw  the second overwrote what the first read
//	so  the first ended before the same client began the second
//	rt  the first ended before the second began, whichever clients ran them
//
// Transactions on a cycle have no serial order. Auxiliary nodes, one for each time at which a
// transaction ended, stand for the order in time. So the size of the graph is linear in the size of
// the history.
//
// Third, it searches for cycles, and names them like Adya and Elle:
//
//	G0        only ww
//	G1c       ww and wr
//	G-single  one rw
//	G2-item   several rw
//
// The suffix -process means that the cycle needs the order of one client's transactions, and
// -realtime that it needs the order in time of different clients. The checker searches for cycles
// of values first, then for those with sessions, then for those with real time. For each strongly
// connected component it reports only the worst kind, and a short cycle of that kind. G1a and G1b
// are not cycles, and have no such variants.
//
// A transaction with an unknown outcome counts as committed if a committed transaction read
// something that only this one can have written. Otherwise it may or may not have taken effect.
package check
