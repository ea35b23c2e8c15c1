package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Cut limits the run of a seed. The zero value has no effect. The same seed and cut give the same
// run, which differs from the run of the seed alone.
type Cut struct {
	// Without lists kinds of faults that are not injected, see [FaultKinds].
	Without []string
	// MaxFaults limits the number of faults; 0 is no limit.
	MaxFaults int
	// Clients is the maximum number of clients; 0 lets the seed choose.
	Clients int
	// NoCrowd leaves out the further callers of the first client.
	NoCrowd bool
	// Faults is the maximum time with faults; 0 lets the seed choose.
	Faults wire.Duration
}

// some reports whether the cut has an effect. Such a run ends after its time, even if little has
// happened.
func (c *Cut) some() bool {
	return len(c.Without) > 0 || c.MaxFaults > 0 || c.Clients > 0 || c.NoCrowd || c.Faults > 0
}

// plan applies the cut to a plan.
func (c *Cut) plan(p *Plan) {
	if c.Clients > 0 {
		p.Clients = min(p.Clients, c.Clients)
	}
	if c.NoCrowd {
		p.Crowd, p.Stubborn = 0, false
	}
	if c.Faults > 0 {
		p.Faults = min(p.Faults, c.Faults)
	}
}

// spares reports whether a fault must not be injected after so many others.
func (c *Cut) spares(name string, met int) bool {
	return c.MaxFaults > 0 && met >= c.MaxFaults || slices.Contains(c.Without, name)
}

// FaultKinds lists the names of all faults; the faults of swarms are last.
func FaultKinds() []string {
	names := []string{longSilence, shortDisk.name}
	for _, f := range slices.Concat(faults, journalFaults, earlyFaults, planFaults, machineFaults, slotFaults, swarmFaults) {
		names = append(names, f.name)
	}
	return names
}

// RunCut runs one seed with a cut.
func RunCut(seed int64, swarm bool, cut Cut) (Report, error) {
	return Mode{Swarm: swarm}.Run(seed, cut)
}
