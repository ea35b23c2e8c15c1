package metadata

import (
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// Groups returns, by shard, the first shard of its group. From [feature.Shared] on, the shards with
// the same wanted members are a group, because they share datagrams if one node leads them. Below
// that level each shard is one.
func (d *Metadata) Groups(level wire.Level) []int {
	members := d.finalMembers()
	first := make([]int, len(members))
	for g := range members {
		first[g] = g
		if level >= feature.Shared {
			first[g] = slices.IndexFunc(members, func(other []string) bool { return SameMembers(other, members[g]) })
		}
	}
	return first
}

// Leaders returns, by shard, the wanted member that is to lead it at a feature level. A group has
// one leader, and no other choice spreads the groups more evenly. The result depends only on the
// wanted members, so that all nodes agree on it. Where it can, a group gets the first member of its
// first shard. It includes the shards that the plan has yet to add. Those that do not stay get no
// name.
func (d *Metadata) Leaders(level wire.Level) []string {
	l := leadership{members: d.finalMembers(), led: map[string][]int{}}
	l.leaders = make([]string, len(l.members))
	groups := d.Groups(level)
	for g, first := range groups {
		if first == g {
			l.add(g)
		}
	}
	for g, first := range groups {
		l.leaders[g] = l.leaders[first]
	}
	return l.leaders
}

// finalMembers returns the members of each shard when the plan is carried out, and the empty shards
// are removed.
func (d *Metadata) finalMembers() [][]string {
	members := make([][]string, max(len(d.Shards), len(d.Plan.Slots)))
	for _, g := range d.Staying() {
		members[g] = d.Wanted(g)
	}
	return members
}

// leadership gives shards to their leaders, one after the other.
type leadership struct {
	members [][]string
	leaders []string
	led     map[string][]int // shards, by leader
}

// add gives one more shard to the node that leads the fewest. If that node is no member of the
// shard, a chain of other shards changes its leaders to make room.
func (l *leadership) add(shard int) {
	gets := map[string]int{} // the shard that a node would get
	best := ""
	for queue := []int{shard}; len(queue) > 0; queue = queue[1:] {
		for _, name := range l.members[queue[0]] {
			if _, seen := gets[name]; seen {
				continue
			}
			gets[name], queue = queue[0], append(queue, l.led[name]...)
			if best == "" || len(l.led[name]) < len(l.led[best]) {
				best = name
			}
		}
	}
	for best != "" {
		g := gets[best]
		former := l.leaders[g]
		l.led[former] = slices.DeleteFunc(l.led[former], func(other int) bool { return other == g })
		l.leaders[g], l.led[best] = best, append(l.led[best], g)
		best = former
	}
}
