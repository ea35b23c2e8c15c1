package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// shortest is the minimum time with faults that [Shrink] tries.
const shortest = 50 * wire.Millisecond

// Shrunk is the smallest failing run that was found.
type Shrunk struct {
	Cut    Cut
	Report Report
	// Err is the error of that run. It may differ from the error of the original run.
	Err error
	// Runs is the number of runs.
	Runs int
}

// Shrink reduces a failing run while it still fails: less time, no crowd, fewer clients, fewer
// kinds of faults, fewer faults. It runs the seed at most the given number of times. Err is nil if
// the original run does not fail. The result is deterministic.
func Shrink(seed int64, swarm bool, runs int) Shrunk { return Mode{Swarm: swarm}.Shrink(seed, runs) }

// Shrink is like the function [Shrink], for a mode without Loss and Power.
func (m Mode) Shrink(seed int64, runs int) Shrunk {
	s := Shrunk{Runs: 1}
	s.Report, s.Err = m.Run(seed, Cut{})
	for smaller := s.Err != nil; smaller; {
		smaller = false
		for _, cut := range []func() []Cut{s.shorter, s.lonelier, s.simpler, s.calmer} {
			for _, c := range cut() {
				if s.Runs >= runs {
					return s
				}
				s.Runs++
				if report, err := m.Run(seed, c); err != nil {
					s.Cut, s.Report, s.Err = c, report, err
					smaller = true
					break // recompute the candidates after a success
				}
			}
		}
	}
	return s
}

// Each of the following functions lists candidates for one dimension, the smallest first.

func (s *Shrunk) shorter() (cuts []Cut) {
	now := s.Report.Plan.Faults
	for _, d := range []wire.Duration{now / 8, now / 2, now * 3 / 4} {
		if d >= shortest {
			c := s.Cut
			c.Faults = d / wire.Millisecond * wire.Millisecond // readable on a command line
			cuts = append(cuts, c)
		}
	}
	return cuts
}

func (s *Shrunk) lonelier() (cuts []Cut) {
	if s.Report.Plan.Crowd > 0 {
		c := s.Cut
		c.NoCrowd = true
		cuts = append(cuts, c)
	}
	for n := 1; n < s.Report.Plan.Clients; n++ {
		c := s.Cut
		c.Clients = n
		cuts = append(cuts, c)
	}
	return cuts
}

func (s *Shrunk) simpler() (cuts []Cut) {
	for _, name := range FaultKinds() {
		if s.Report.Faults[name] > 0 && !slices.Contains(s.Cut.Without, name) {
			c := s.Cut
			c.Without = append(slices.Clone(s.Cut.Without), name)
			cuts = append(cuts, c)
		}
	}
	return cuts
}

func (s *Shrunk) calmer() (cuts []Cut) {
	total := totalOf(s.Report.Faults)
	for _, n := range []int{1, total / 2, total - 1} {
		if n > 0 && n < total {
			c := s.Cut
			c.MaxFaults = n
			cuts = append(cuts, c)
		}
	}
	return cuts
}
