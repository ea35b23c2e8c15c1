package topology

import "fmt"

// Place assigns shards of the given number of replicas to nodes. The numbers of replicas of any two
// nodes differ by at most one, and so do the numbers of shards that they lead in view 0. Place
// panics unless 1 <= replicas <= len(nodes).
//
// It assigns the replicas to the nodes in a circle, so the members of one shard are neighbours, and
// hence distinct. The member that leads the fewest shards so far becomes replica 0. The other
// members follow in the order of the circle, so that later views have different leaders in
// different shards.
func Place(nodes []Node, shards, replicas int) []Shard {
	if replicas < 1 || replicas > len(nodes) {
		panic(fmt.Sprintf("shard: %d replicas cannot be placed on %d nodes", replicas, len(nodes)))
	}
	leads := make([]int, len(nodes))
	out := make([]Shard, shards)
	for g := range out {
		node := func(r int) int { return (g*replicas + r) % len(nodes) }
		first := 0
		for r := range replicas {
			if leads[node(r)] < leads[node(first)] {
				first = r
			}
		}
		leads[node(first)]++
		for r := range replicas {
			out[g].Members = append(out[g].Members, nodes[node((first+r)%replicas)].Name)
		}
	}
	return out
}
