package metadata

import (
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// Wish is what the next plan is to achieve.
type Wish struct {
	// Shards is how many shards own slots. With 0 the wanted slots stay as they are.
	Shards int
	// Replicas and Even are those of a [Planner].
	Replicas int
	Even     bool
	// Drained are the nodes that get no replicas, and Down those that do not answer.
	Drained, Down []string
}

// NextPlan returns a plan for members and slots. It still has the version of the present plan, and
// keeps all of it that does not contradict the wish.
//
// Only the shards that stay count for the balance of the nodes. The others move if they have to.
func (d *Metadata) NextPlan(w Wish) (Plan, error) {
	if w.Shards < 0 || w.Shards > topology.Slots {
		return Plan{}, fmt.Errorf("%d shards: choose 1 to %d", w.Shards, topology.Slots)
	}
	next := *d
	if w.Shards > 0 {
		next.Plan.Slots = d.planSlots(w.Shards)
	}
	next.Plan.Drained, next.Plan.Members = w.Drained, make([][]string, max(len(d.Shards), len(next.Plan.Slots)))
	staying := next.Staying()
	if err := d.planMembers(w, staying, next.Plan.Members); err != nil {
		return Plan{}, err
	}
	var evicted []wire.ShardID
	for s := range d.Live() {
		// A step of the present plan may be decided, and not published yet.
		named := slices.Concat(s.Members, d.Wanted(s.ID))
		if !slices.Contains(staying, s.ID) && len(without(named, w.Drained)) < len(named) {
			evicted = append(evicted, s.ID)
		}
	}
	w.Even = false
	if err := d.planMembers(w, evicted, next.Plan.Members); err != nil {
		return Plan{}, err
	}
	// The first member of a new shard leads it, so no leader has to move while slots arrive.
	for g, leader := range next.Leaders(feature.Newest) {
		if members := next.Plan.Members[g]; g >= len(d.Shards) && leader != "" {
			first := slices.Index(members, leader)
			next.Plan.Members[g] = slices.Concat(members[first:], members[:first])
		}
	}
	return next.Plan, nil
}

// planMembers chooses the members of some shards, and sets their entries in a list by shard.
func (d *Metadata) planMembers(w Wish, ids []wire.ShardID, into [][]string) error {
	p := Planner{Replicas: w.Replicas, Even: w.Even}
	for _, n := range d.Nodes {
		if !n.Removed && !slices.Contains(w.Drained, n.Name) {
			p.Nodes = append(p.Nodes, Candidate{Name: n.Name, Zone: n.Zone, Down: slices.Contains(w.Down, n.Name)})
		}
	}
	for _, g := range ids {
		p.Members, p.Wanted = append(p.Members, d.Shard(g).Members), append(p.Wanted, d.Wanted(g))
	}
	chosen, err := p.Plan()
	if single, ok := errors.AsType[*SingleError](err); ok {
		single.Shard = int(ids[single.Shard])
	}
	for i, members := range chosen {
		// A single member cannot be reached again, if a step to three is decided by now.
		if len(members) > 1 || len(p.Members[i]) == 0 {
			into[ids[i]] = members
		}
	}
	return err
}
