package torture

import (
	"math/rand/v2"
	"time"
)

// Change is a kind of change of the cluster. It is made with the commands of the product.
type Change string

// The changes.
const (
	// Join starts a node on a spare host, and spreads the replicas over all nodes.
	Join Change = "join"
	// Drain moves all replicas away from a node, and then lets it have some again.
	Drain Change = "drain"
	// DrainDead is Drain of a node that is down. It comes back with its outdated replicas.
	DrainDead Change = "drain dead"
	// Remove removes a node that runs, and RemoveDead one that is gone for good. Their names are
	// used again by nodes that join.
	Remove     Change = "remove"
	RemoveDead Change = "remove dead"
	// Replace starts a node under its name at another address, with an empty disk.
	Replace Change = "replace"
	// Move restarts a node at another address, and MoveAll all nodes at once.
	Move    Change = "move"
	MoveAll Change = "move all"
	// Resize goes from three replicas to five, or back.
	Resize Change = "resize"
	// Cancel cancels a drain or a resize that has just begun.
	Cancel Change = "cancel"

	// AddShards and RemoveShards ask for more shards or fewer, and CancelMove cancels either.
	AddShards    Change = "add shards"
	RemoveShards Change = "remove shards"
	CancelMove   Change = "cancel move"
)

// Changes lists the kinds of changes of nodes and members.
func Changes() []Change {
	return []Change{Join, Drain, DrainDead, Remove, RemoveDead, Replace, Move, MoveAll, Resize, Cancel}
}

// changes lists the kinds of changes that a plan has.
func (p *Plan) changes() (all []Change) {
	if p.Changes {
		all = Changes()
	}
	if p.Moves {
		all = append(all, shardChanges...)
	}
	return all
}

var shardChanges = []Change{AddShards, RemoveShards, CancelMove}

// operated reports whether an operator changes the cluster.
func (p *Plan) operated() bool { return p.Changes || p.Moves }

// step is one planned change.
type step struct {
	kind Change
	// after is the pause before the change, and lasts that of a node or of a plan within it.
	after, lasts time.Duration
	victim       Victim
	// other selects the second of two variants of the change.
	other bool
	// interrupt says that the first command is killed after a moment, and repeated.
	interrupt bool
}

// changingHosts is enough to drain a node of shards with five replicas.
const changingHosts = 6

// hosts returns the number of nodes and spare hosts.
func (p *Plan) hosts() int {
	if p.Changes {
		return max(p.nodes()+1, changingHosts)
	}
	return p.nodes()
}

// step draws a change. Steps are numbered from 0 through all rounds. They come in passes that have
// each kind once, so that short runs have many kinds. Changes of shards alternate with the others.
func (p *Plan) step(number int) step {
	all, turn := Changes(), number
	if p.Changes && p.Moves {
		all, turn = [][]Change{shardChanges, all}[number%2], number/2
	} else if p.Moves {
		all = shardChanges
	}
	pass := rand.New(rand.NewPCG(p.Seed, uint64(sourceChanges+2*(turn/len(all))))).Perm(len(all))
	r := rand.New(rand.NewPCG(p.Seed, uint64(sourceChanges+2*number+1)))
	short := func() time.Duration { return time.Duration(r.Float64() * r.Float64() * float64(time.Second)) }
	return step{kind: all[pass[turn%len(all)]], after: short(), lasts: short(), other: r.IntN(2) == 0, interrupt: r.IntN(4) == 0,
		victim: Victim{Role: []Role{Leader, Any}[r.IntN(2)], Shard: r.IntN(p.Shards), Index: r.IntN(1 << 16)}}
}
