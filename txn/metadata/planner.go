package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Planner chooses the members of all shards. Its plan is the best one by three aims, in this order:
//
//  1. No zone has a majority of a shard. If that is impossible, it has as few replicas as it can.
//  2. The nodes have equal numbers of replicas.
//  3. As few replicas as possible move.
//
// Without Even the last two change places, so that only those replicas move that have to.
type Planner struct {
	// Nodes are those that may have replicas.
	Nodes []Candidate
	// Members are the present members of each shard. A shard without any is new, and by default
	// gets as many as the first.
	Members [][]string
	// Wanted are the members of the plan that is under way. The planner changes it as little as it
	// can, so the same question gets the same answer while that plan is carried out. A shard
	// without an entry, or with an empty one, wants its present members.
	Wanted [][]string
	// Replicas is how many members each shard gets. With 0 each keeps its number.
	Replicas int
	Even     bool
}

// Candidate is a node that may have replicas.
type Candidate struct {
	Name string
	// Zone names nodes that can fail together. A node without one fails alone.
	Zone string
	// Down: the node does not answer. It may keep its replicas, and gets no others.
	Down bool
}

// TooFewError says that a shard has more replicas than there are nodes for them.
type TooFewError struct {
	Replicas int
	// Nodes are those that could have a replica.
	Nodes []string
}

func (e *TooFewError) Error() string {
	return fmt.Sprintf("%d replicas need %[1]d nodes, and there are %d", e.Replicas, len(e.Nodes))
}

// SingleError says that a shard cannot end with one replica, unless it has only that one now. See
// [Reachable].
type SingleError struct {
	Shard   int
	Members []string
}

func (e *SingleError) Error() string {
	return fmt.Sprintf("shard %d cannot go from %v to a single replica elsewhere: a majority of the members must stay", e.Shard, e.Members)
}

// Plan returns the wanted members of each shard.
//
// It solves a minimum-cost flow problem. Each replica is a unit that flows from its shard through a
// zone and a node to the sink, and each aim is a cost on one of these three arcs.
func (p *Planner) Plan() ([][]string, error) {
	if r := p.Replicas; r < 0 || r > wire.MaxReplicas || r > 0 && r%2 == 0 {
		return nil, fmt.Errorf("%d replicas: use an odd number up to %d, because an even one survives no more failures", r, wire.MaxReplicas)
	}
	var net network
	sink, cost := net.vertex(), p.weights()
	nodes := make([]int, len(p.Nodes))
	for i := range nodes {
		nodes[i] = net.vertex()
		net.connect(nodes[i], sink, arc{room: len(p.Members), rise: cost.load})
	}
	choices := make([][]choice, len(p.Members))
	for g := range p.Members {
		if err := p.check(g); err != nil {
			return nil, err
		}
		var source int
		source, choices[g] = p.addShard(&net, g, nodes, cost)
		for range p.replicas(g) {
			net.send(source, sink)
		}
	}
	plan := make([][]string, len(p.Members))
	for g := range plan {
		for _, c := range choices[g] {
			if c.arc.flow > 0 {
				plan[g] = append(plan[g], c.node)
			}
		}
		plan[g] = numbered(p.wanted(g), plan[g])
	}
	return plan, nil
}

// choice is the arc that makes a node a member of one shard.
type choice struct {
	node string
	arc  *arc
}

// addShard adds the vertex of a shard, and the arcs from there to the nodes.
func (p *Planner) addShard(net *network, g int, nodes []int, cost weights) (source int, choices []choice) {
	source = net.vertex()
	zones := map[string]int{"": source}
	for i, n := range p.Nodes {
		if !p.may(g, n) {
			continue
		}
		if _, known := zones[n.Zone]; !known {
			zones[n.Zone] = net.vertex()
			net.connect(source, zones[n.Zone], arc{room: p.replicas(g), free: wire.MaxFailures(p.replicas(g)), rise: cost.zone})
		}
		a := arc{room: 1}
		switch {
		case slices.Contains(p.wanted(g), n.Name):
		case slices.Contains(p.Members[g], n.Name):
			a.price = cost.move
		default:
			a.price = 2 * cost.move
		}
		choices = append(choices, choice{n.Name, net.connect(zones[n.Zone], nodes[i], a)})
	}
	return source, choices
}

// weights are the costs of the aims. One unit of an aim outweighs all that the later ones can cost.
type weights struct{ zone, load, move int64 }

func (p *Planner) weights() weights {
	shards := int64(len(p.Members))
	moves, loads := 2*wire.MaxReplicas*shards+1, wire.MaxReplicas*shards*shards+1
	if p.Even {
		return weights{zone: moves * loads, load: moves, move: 1}
	}
	return weights{zone: moves * loads, move: loads, load: 1}
}

func (p *Planner) wanted(g int) []string {
	if g < len(p.Wanted) && len(p.Wanted[g]) > 0 {
		return p.Wanted[g]
	}
	return p.Members[g]
}

func (p *Planner) replicas(g int) int {
	return cmp.Or(p.Replicas, len(p.wanted(g)), len(p.wanted(0)))
}

// may reports whether a node may be a member of a shard.
func (p *Planner) may(g int, n Candidate) bool {
	return slices.Contains(p.Members[g], n.Name) || !n.Down && (p.replicas(g) > 1 || len(p.Members[g]) == 0)
}

// check returns why no members can be chosen for a shard.
func (p *Planner) check(g int) error {
	var names []string
	for _, n := range p.Nodes {
		if p.may(g, n) {
			names = append(names, n.Name)
		}
	}
	switch r := p.replicas(g); {
	case r == 1 && (len(p.Members[g]) > 1 || len(names) < len(p.Members[g])):
		return &SingleError{Shard: g, Members: p.Members[g]}
	case len(names) < r:
		return &TooFewError{Replicas: r, Nodes: names}
	}
	return nil
}
