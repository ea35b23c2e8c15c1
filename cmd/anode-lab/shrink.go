package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/anodekv/anode/bench/lab/sim"
	"github.com/anodekv/anode/cmd/internal/flagvalue"
	"github.com/anodekv/anode/internal/base/deprecated"
	"github.com/anodekv/anode/paxos/wire"
)

// shrinkRuns limits the runs of --shrink to a minute or two.
const shrinkRuns = 100

// cutFlagNames are the flags of [cutFlags].
var cutFlagNames = []string{"without", "max-faults", "clients", "no-crowd", "faults-for"}

// cutFlags limits the runs by hand.
type cutFlags struct {
	without            []string
	maxFaults, clients int
	noCrowd            bool
	faults             time.Duration
}

func (c *cutFlags) register(flags *pflag.FlagSet) {
	flags.StringSliceVar(&c.without, "without", nil, "kinds of faults to leave out: "+strings.Join(sim.FaultKinds(), ", "))
	flagvalue.Phrases(flags, "without")
	flags.IntVar(&c.maxFaults, "max-faults", 0, "maximum number of faults; 0 is no limit")
	flags.IntVar(&c.clients, "clients", 0, "maximum number of clients; 0 lets the seed choose")
	flags.BoolVar(&c.noCrowd, "no-crowd", false, "leave out the callers that share the first client")
	flags.DurationVar(&c.faults, "faults-for", 0, "maximum time with faults; 0 lets the seed choose")
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(deprecated.FlagName("anode-lab sim", name))
	})
}

func (c *cutFlags) cut() (sim.Cut, error) {
	for _, name := range c.without {
		if !slices.Contains(sim.FaultKinds(), name) {
			return sim.Cut{}, fmt.Errorf("--without: unknown fault %q; must be one of: %s", name, strings.Join(sim.FaultKinds(), ", "))
		}
	}
	if c.maxFaults < 0 || c.clients < 0 || c.faults < 0 {
		return sim.Cut{}, fmt.Errorf("--max-faults, --clients and --faults-for must not be negative")
	}
	return sim.Cut{Without: c.without, MaxFaults: c.maxFaults, Clients: c.clients, NoCrowd: c.noCrowd, Faults: wire.Duration(c.faults)}, nil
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
