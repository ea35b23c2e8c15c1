package metadata

import "math"

// network is a graph in which units flow to a sink at the least total cost.
type network struct {
	arcs [][]*arc // of each vertex, in both directions
}

// arc carries up to room units. Each costs price. After the first free ones, each also costs rise
// more than the one before.
type arc struct {
	from, to    int
	room, free  int
	price, rise int64
	flow        int
}

// cost returns the cost of the unit with that number, counted from 1.
func (a *arc) cost(unit int) int64 { return a.price + a.rise*int64(max(0, unit-a.free)) }

// cross returns where one more unit gets from a vertex, and what that costs. Against the direction
// of the arc it takes a unit back.
func (a *arc) cross(from int) (to int, cost int64, possible bool) {
	if from == a.from {
		return a.to, a.cost(a.flow + 1), a.flow < a.room
	}
	return a.from, -a.cost(a.flow), a.flow > 0
}

func (n *network) vertex() int {
	n.arcs = append(n.arcs, nil)
	return len(n.arcs) - 1
}

func (n *network) connect(from, to int, a arc) *arc {
	a.from, a.to = from, to
	n.arcs[from], n.arcs[to] = append(n.arcs[from], &a), append(n.arcs[to], &a)
	return &a
}

// send sends one unit on the cheapest path, which may move earlier units to other arcs. So the flow
// remains the cheapest one for the units sent so far. There must be a path.
func (n *network) send(source, sink int) {
	// Bellman-Ford with a queue, because taking a unit back has a negative cost.
	cost, via, queued := make([]int64, len(n.arcs)), make([]*arc, len(n.arcs)), make([]bool, len(n.arcs))
	for v := range cost {
		cost[v] = math.MaxInt64
	}
	cost[source] = 0
	for queue := []int{source}; len(queue) > 0; queue = queue[1:] {
		v := queue[0]
		queued[v] = false
		for _, a := range n.arcs[v] {
			to, c, possible := a.cross(v)
			if !possible || cost[v]+c >= cost[to] {
				continue
			}
			cost[to], via[to] = cost[v]+c, a
			if !queued[to] && to != sink {
				queue, queued[to] = append(queue, to), true
			}
		}
	}
	for v := sink; v != source; {
		if a := via[v]; a.to == v {
			a.flow, v = a.flow+1, a.from
		} else {
			a.flow, v = a.flow-1, a.to
		}
	}
}
