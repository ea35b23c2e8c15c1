// Package fitness finds the members of a group that are alive, but would serve much worse than the
// others. docs/design/log.md explains the rules.
//
// There is one measure, the delay: how long a request would wait for a member if it led. Each
// member measures its own (meter.go), and the leader compares them (judge.go). A leader's probes
// are its heartbeats. Followers probe only during a survey, which the leader holds when it sees a
// delay. So a healthy group in one data centre sends no message for this.
//
// All times are multiples of the election timeout. No safety property depends on this package.
package fitness
