// Package membership has the decisions of the commands that change members: it turns a [Request]
// into a [Proposal] or a refusal, and measures the [Progress] of a plan. It does no I/O.
//
// The nodes carry a plan out by themselves, and only take steps that are safe. The checks here keep
// an operator from publishing a plan that would wait for ever, or fill a node.
package membership
