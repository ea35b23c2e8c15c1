package metadata

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Learners returns the wanted members of a shard that copy its data now. Members and learners
// together are at most [wire.MaxReplicas], so the others wait for a later step. The result depends
// only on the two lists, so that all nodes agree on it.
func Learners(members, wanted []string) []string {
	if !Reachable(members, wanted) {
		return nil
	}
	joining := without(wanted, members)
	return joining[:min(len(joining), wire.MaxReplicas-len(members))]
}

// Reachable reports whether steps lead from the members of a shard to the wanted ones. A majority
// stays in every step, so no step ends with one member.
func Reachable(members, wanted []string) bool {
	valid := func(list []string) bool {
		distinct := slices.Compact(slices.Sorted(slices.Values(list)))
		return len(list)%2 == 1 && len(list) <= wire.MaxReplicas && len(distinct) == len(list)
	}
	return valid(members) && valid(wanted) && (len(wanted) > 1 || SameMembers(members, wanted))
}

// SameMembers reports whether two lists have the same names, in any order.
func SameMembers(a, b []string) bool {
	return len(a) == len(b) && len(without(a, b)) == 0 && len(without(b, a)) == 0
}

// Step returns the next members of a shard on the way to the wanted ones, by replica number. It
// returns nil if the shard has the wanted members, in any order, or if they are not [Reachable].
// down are the nodes that do not answer, and may be nil.
//
//   - A majority of the members stays. Each keeps its number, unless the list is too short for it.
//   - The new members are among the [Learners]. A list grows by two at most.
//   - All of the new list must answer, so members that are down and not wanted leave first. The
//     list becomes shorter than wanted for a while if that is the only way to get rid of them.
//   - Otherwise members leave and come in the order of their lists.
//   - Nine members are replaced by way of seven.
//
// The result has a node that is down if that node is wanted, or if the step needs it for the
// majority. The change then waits for that node.
func Step(members, wanted, down []string) []string {
	if SameMembers(members, wanted) || !Reachable(members, wanted) {
		return nil
	}
	upFirst := func(names []string) []string {
		return append(without(names, down), without(names, without(names, down))...)
	}
	n, leaving := len(members), without(members, wanted)
	staying, learners := without(members, leaving), upFirst(Learners(members, wanted))
	slices.Reverse(leaving)
	keep := slices.Concat(upFirst(staying), upFirst(leaving)) // the first ones stay

	size := n + 2*cmp.Compare(len(wanted), n)
	if size == wire.MaxReplicas && len(leaving) > 0 {
		size -= 2 // nine members have no room for a learner
	}
	var waits []string
	for ; size >= wire.Majority(n); size -= 2 {
		kept := max(wire.Majority(n), size-len(learners), min(len(staying), size))
		if kept >= n && size <= n {
			continue // nothing would change
		}
		next := numbered(members, slices.Concat(keep[:kept], learners[:size-kept]))
		if kept <= len(staying)+len(without(leaving, down)) {
			return next
		}
		if waits == nil {
			waits = next
		}
	}
	return waits
}

// Steps returns all lists on the way from the members to the wanted ones, if the same nodes are
// down all the time.
func Steps(members, wanted, down []string) (all [][]string) {
	for next := Step(members, wanted, down); next != nil; next = Step(next, wanted, down) {
		all = append(all, next)
	}
	return all
}

// numbered orders the next members so that as many as possible keep their numbers.
func numbered(members, next []string) []string {
	out := make([]string, len(next))
	for r, name := range members[:min(len(members), len(next))] {
		if slices.Contains(next, name) {
			out[r] = name
		}
	}
	for _, name := range without(next, out) {
		out[slices.Index(out, "")] = name
	}
	return out
}

// without returns a new list of the names that are not among the others.
func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}
