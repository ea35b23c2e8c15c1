package membership

import (
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/metadata"
)

// State is a cluster at one moment.
type State struct {
	Metadata *metadata.Metadata
	Cluster  *overview.Cluster
}

// seen returns what the nodes report about a shard.
func (s State) seen(g wire.ShardID) *overview.Shard { return s.Cluster.Shard(uint32(g)) }

// names returns the nodes in the metadata.
func names(d *metadata.Metadata) (all []string) {
	for _, n := range d.Topology().Nodes {
		all = append(all, n.Name)
	}
	return all
}

// replicas counts the shards of which a node is a member.
func (s State) replicas(name string) (n int) {
	for entry := range s.Metadata.Live() {
		if slices.Contains(entry.Members, name) {
			n++
		}
	}
	return n
}

// answers reports whether a node reports its status.
func (s State) answers(name string) bool {
	n := s.Cluster.Node(name)
	return n != nil && n.Error == ""
}

// forms reports whether a shard is new, and will serve in a moment because all of its nodes answer.
// A plan can count on it.
func (s State) forms(g uint32) bool {
	id := wire.ShardID(g)
	return s.Metadata.Unused(id) && !slices.ContainsFunc(s.Metadata.Shard(id).Members, func(name string) bool { return !s.answers(name) })
}

// down returns the nodes that would hold up a step of a shard.
func (s State) down(g wire.ShardID) []string {
	down := slices.DeleteFunc(names(s.Metadata), s.answers)
	for _, r := range s.seen(g).Replicas {
		if !r.TakesPart() && s.answers(r.Node) {
			down = append(down, r.Node)
		}
	}
	return down
}

// degraded reports whether leaders pass over a node.
func (s State) degraded(name string) bool {
	return slices.ContainsFunc(s.Cluster.Problems, func(p overview.Problem) bool { return p.Cause == admin.CauseDegraded && p.Member == name })
}

// far reports whether the leader of a shard passes over a node for its distance.
func (s State) far(g wire.ShardID, name string) bool {
	report := s.seen(g).Report()
	return report != nil && slices.Contains(report.Far, name)
}

// level returns the lowest feature level of the shards that report one.
func (s State) level() wire.Level {
	lowest := feature.Newest
	for i := range s.Cluster.Shards {
		if r := s.Cluster.Shards[i].Report(); r != nil {
			lowest = min(lowest, wire.Level(r.Level))
		}
	}
	return lowest
}

// leadersPlaced reports whether each group of shards has one leader, and no node leads more groups
// than it has to, or whether that cannot be changed now. See [metadata.Metadata.Leaders] for the
// groups. Only the shards that stay count.
func (s State) leadersPlaced() bool {
	best, leads, most, divided := map[string]int{}, map[string]int{}, 0, false
	var members []string
	groups := s.Metadata.Groups(s.level())
	for g, name := range s.Metadata.Leaders(s.level()) {
		if name == "" {
			continue
		}
		seen := s.seen(wire.ShardID(g))
		passedOver := s.degraded(name) || s.far(wire.ShardID(g), name)
		if groups[g] != g {
			divided = divided || !passedOver && seen.Leader != s.seen(wire.ShardID(groups[g])).Leader
			continue
		}
		if passedOver {
			name = seen.Leader
		}
		best[name]++
		leads[seen.Leader]++
		most, members = max(most, best[name]), append(members, except(seen.Members(), members)...)
	}
	fewest := most
	for _, name := range members {
		fewest = min(fewest, best[name])
	}
	return slices.ContainsFunc(s.Cluster.Shards, func(g overview.Shard) bool { return !g.Whole() }) ||
		!divided && !slices.ContainsFunc(members, func(name string) bool { return leads[name] > most || leads[name] < fewest })
}
