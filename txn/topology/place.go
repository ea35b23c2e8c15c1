package topology

import "fmt"

// Place assigns groups of the given number of replicas to nodes. The numbers of replicas of any two
// nodes differ by at most one, and so do the numbers of groups that they lead in view 0. Place
// panics unless 1 <= replicas <= len(nodes).
//
// It assigns the replicas to the nodes in a circle, so the members of one group are neighbours, and
// hence distinct. The member that leads the fewest groups so far becomes replica 0. The other
// members follow in the order of the circle, so that later views have different leaders in
// different groups.
func Place(nodes []Node, groups, replicas int) []Group {
	if replicas < 1 || replicas > len(nodes) {
		panic(fmt.Sprintf("shard: %d replicas cannot be placed on %d nodes", replicas, len(nodes)))
	}
	leads := make([]int, len(nodes))
	out := make([]Group, groups)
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
