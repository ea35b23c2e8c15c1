// Package fitness finds the members of a group that are alive, but would serve much worse than the
// others. docs/design/log.md says why.
//
// There is one measure, the delay: how long a request would wait for a member if it led. Each
// member measures its own (meter.go), and the leader compares them (judge.go). A leader's probes
// are its heartbeats. Followers probe only during a survey, which the leader holds when it sees a
// delay. So a healthy group in one data centre sends no message for this.
//
// # The verdict
//
// A member is degraded if its delay stays far above the median of the other members. The test
// compares a low estimate of its delay with high estimates of the others, so noise deposes no
// leader. On busy machines that margin would hide a leader that a CPU quota throttles, so a second
// test looks at stalls alone.
//
// A degraded leader transfers leadership to the best member whose log is up to date, if that member
// is better by the same threshold. A slow disk is a reason only if it makes the leader pause,
// because otherwise the other disks form the quorum. Distance counts only together with the
// location of the clients (clients.go).
//
// # Load
//
// Overload must not move leadership from member to member. A node that leads more shards than
// others gives some away instead, by the [Load] that the members report; see package hosting.
//
//   - A member whose node uses all the processor time that it may is not degraded by its stalls,
//     unless another node may use much more.
//   - A busy leader counts only its stalls and its disk, because its own queue explains late and
//     lost answers. Surveys pause if probes would only add to the load.
//   - If the successor gets the same delay at once, and the former leader loses it, the cause is
//     the load, for example on a saturated link. The successor stays, and no member is reported.
//   - A CPU limit, or a partition from the clients, may show only while a member leads. So a former
//     leader is skipped for a while even if it seems healthy, and longer after each transfer.
//
// All times are multiples of the election timeout. No safety property depends on this package.
package fitness
