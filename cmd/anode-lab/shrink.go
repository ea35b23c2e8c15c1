package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/anodekv/anode/bench/sim"
)

// shrinkRuns limits the runs of --shrink to a minute or two.
const shrinkRuns = 100

// cutFlagNames are the flags of [cutFlags].
var cutFlagNames = []string{"without", "max-faults", "clients", "no-crowd", "faults-for"}

// cutFlags limits the runs by hand.
type cutFlags sim.Cut

func (c *cutFlags) register(flags *pflag.FlagSet) {
	flags.StringSliceVar(&c.Without, "without", nil, "kinds of faults to leave out: "+strings.Join(sim.FaultKinds(), ", "))
	flags.IntVar(&c.MaxFaults, "max-faults", 0, "maximum number of faults; 0 is no limit")
	flags.IntVar(&c.Clients, "clients", 0, "maximum number of clients; 0 lets the seed choose")
	flags.BoolVar(&c.NoCrowd, "no-crowd", false, "leave out the callers that share the first client")
	flags.DurationVar((*time.Duration)(&c.Faults), "faults-for", 0, "maximum time with faults; 0 lets the seed choose")
}

func (c *cutFlags) cut() (sim.Cut, error) {
	for _, name := range c.Without {
		if !slices.Contains(sim.FaultKinds(), name) {
			return sim.Cut{}, fmt.Errorf("--without: unknown fault %q; must be one of: %s", name, strings.Join(sim.FaultKinds(), ", "))
		}
	}
	if c.MaxFaults < 0 || c.Clients < 0 || c.Faults < 0 {
		return sim.Cut{}, fmt.Errorf("--max-faults, --clients and --faults-for must not be negative")
	}
	return sim.Cut(*c), nil
}

// flags returns the flags for a cut.
func (*cutFlags) flags(cut sim.Cut) string {
	var b strings.Builder
	if cut.Faults > 0 {
		fmt.Fprintf(&b, " --faults-for %v", time.Duration(cut.Faults))
	}
	if cut.Clients > 0 {
		fmt.Fprintf(&b, " --clients %d", cut.Clients)
	}
	if cut.NoCrowd {
		b.WriteString(" --no-crowd")
	}
	if cut.MaxFaults > 0 {
		fmt.Fprintf(&b, " --max-faults %d", cut.MaxFaults)
	}
	if len(cut.Without) > 0 {
		fmt.Fprintf(&b, " --without '%s'", strings.Join(cut.Without, ","))
	}
	return b.String()
}

// shrink reduces the first failed run and prints the command that repeats the smallest one.
func (t *totals) shrink(mode sim.Mode) {
	s := mode.Shrink(t.failed, shrinkRuns)
	fmt.Fprintf(t.out, "SMALLEST of %d runs of seed %d: %d clients, a crowd of %d, faults for %v: %v\n  %v\n  repeat it with: go run ./cmd/anode-lab sim --seeds 1 --seed %d%s%s\n",
		s.Runs, t.failed, s.Report.Plan.Clients, s.Report.Plan.Crowd, time.Duration(s.Report.Plan.Faults), s.Report.Faults, s.Err, t.failed, t.flags, (*cutFlags)(nil).flags(s.Cut))
}
