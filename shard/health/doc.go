// Package health finds the problems of a node, and logs them.
//
// A node asks each of its replicas one question, and collects the answers in a [Node]. Its status,
// its metrics and its problems are all made from that, so they agree with each other.
//
// A new cause of problems needs a constant in shard/admin/problem.go, a row in the table of
// causes in docs/repair.md, and one of these:
//
//   - If it follows from the state of a replica: a field in [Replica], which hosted.state in
//     shard/server/status.go fills, and a method that diagnosis.problems calls, like ofJournal.
//   - If it follows from the state of the node: a field in [Node], and a step in [Diagnose].
//   - If a part of the node meets it at work: calls of [Reported.Add] and [Reported.Remove] there.
//
// A passing problem becomes a failure unless a figure of [Progress] rises, see [Stall].
//
// For a cause about a whole shard, see also closingCauses in shard/server, and ofShards, causes and
// closes in cmd/anode/internal/overview.
package health
