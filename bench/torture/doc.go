// Package torture injects faults into a cluster of real processes under load, and checks what the
// clients have seen.
//
// A seed determines a [Plan]: the size of the cluster, its offloads, and for each round a mix of
// workloads and a list of faults. The same seed gives the same plan, but not the same execution,
// because processes and packets have their own timing.
//
// Each round uses new keys. Faults are injected while package history loads the cluster. Then all
// faults are repaired, the cluster must converge, all keys of the round are read, and the history
// is checked while the next round runs. At the end of the run the keys of all rounds are read
// again, because acknowledged writes must survive all later faults.
//
// A plan from [DrawPower] has other rounds: any nodes lose power, and with it their last writes.
// Receipts then show what is left of each transaction.
//
// With [Plan.Changes] or [Plan.Moves], an operator changes the cluster during the faults, see
// [Change]. A watch, a Redis server and backups run throughout, and must follow.
//
// With [Plan.Lasting], a round has one fault, and measures what is served while that lasts.
//
// With [Plan.Access], all frames are encrypted, and permissions are granted and revoked during the
// faults. Nothing may be read or written without the right, and nothing else may be denied.
//
// Clients are processes in a namespace of their own. Some of them are killed too. Two others
// contend for a lock, and are paused while they hold it. With [Plan.Ballast], and without an
// operator, their clients also write long values in bulk, and a further client overwrites a hot
// key, fills a shard and empties it. Half of the restarts are then interrupted during the load.
//
// Most rounds have a client whose callers work in bursts, so that they share requests. Other
// clients crash at each step of a commit. At most a minority of a shard loses its state at a time.
// A run also fails if a node ends unexpectedly or leaves kernel objects, or if a client gets an
// unexpected error.
package torture
