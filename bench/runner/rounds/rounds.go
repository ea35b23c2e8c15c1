// Package rounds is the loop of all benchmarks that compare something.
//
// The speed of a shared machine changes from minute to minute. So [Run] measures every case once in
// each round, with the cases that are compared next to each other and in changing order, and
// [Figure.Ratios] compares runs of the same round only.
package rounds

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
)

// Plan says how often and in which order cases are measured.
type Plan struct {
	Rounds int
	// Shuffle gives each group a random order in each round. Otherwise every second round reverses
	// it, which is exactly fair for two cases.
	Shuffle bool
	// Progress receives a line after each round; nil discards it.
	Progress io.Writer
}

// Run measures the groups of cases one after another in each round. It returns the results of each
// case by round. After an error these are the results of the complete rounds.
func Run[C comparable, R any](p Plan, measure func(C) (R, error), groups ...[]C) (map[C][]R, error) {
	if p.Rounds < 1 {
		return nil, fmt.Errorf("%d rounds leave nothing to compare: ask for one or more", p.Rounds)
	}
	all := map[C][]R{}
	for round := range p.Rounds {
		cases := order(p, round, groups)
		results := make([]R, len(cases))
		for i, c := range cases {
			var err error
			if results[i], err = measure(c); err != nil {
				return all, fmt.Errorf("round %d: %w", round+1, err)
			}
		}
		for i, c := range cases {
			all[c] = append(all[c], results[i])
		}
		if p.Progress != nil {
			fmt.Fprintf(p.Progress, "round %d of %d\n", round+1, p.Rounds)
		}
	}
	return all, nil
}

// order returns the cases of a round.
func order[C any](p Plan, round int, groups [][]C) (cases []C) {
	for _, group := range groups {
		group = slices.Clone(group)
		if p.Shuffle {
			rand.Shuffle(len(group), func(i, j int) { group[i], group[j] = group[j], group[i] })
		} else if round%2 == 1 {
			slices.Reverse(group)
		}
		cases = append(cases, group...)
	}
	return cases
}
