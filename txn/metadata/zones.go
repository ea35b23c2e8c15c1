package metadata

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Bootstrapped reports whether all nodes have told their zones, and all shards have served.
func (d *Metadata) Bootstrapped() bool {
	return d.Complete() && !slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Disks == 0 }) &&
		!slices.ContainsFunc(d.Shards, func(s Shard) bool { return !s.Served })
}

// ZonePlan returns the first plan of a cluster, if it lets more shards survive the loss of a zone.
// Its version is below that of any command's plan.
func (d *Metadata) ZonePlan() (Plan, bool) {
	if d.Plan.Counter != 0 || d.exposed() == 0 {
		return Plan{}, false
	}
	plan, err := d.NextPlan(Wish{Even: true})
	plan.Counter, plan.ID = 1, 0
	next := *d
	next.Plan = plan
	return plan, err == nil && next.exposed() < d.exposed()
}

// exposed counts the shards of whose wanted members one zone has a majority.
func (d *Metadata) exposed() (shards int) {
	for s := range d.Live() {
		wanted, inZone := d.Wanted(s.ID), map[string]int{}
		for _, name := range wanted {
			n, _ := d.Node(name)
			if inZone[n.Zone]++; n.Zone != "" && inZone[n.Zone] == wire.Majority(len(wanted)) {
				shards++
			}
		}
	}
	return shards
}
