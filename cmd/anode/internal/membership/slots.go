package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
)

// Resharding is what a plan does to shards and slots.
type Resharding struct {
	// Now and Wanted count the shards with slots.
	Now    int     `json:"shards_now"`
	Wanted int     `json:"shards_wanted"`
	Shares []Share `json:"shares"`
	// Slots counts those that move. Bytes is an estimate of their size.
	Slots int   `json:"slots"`
	Bytes int64 `json:"bytes"`
}

// Share is the number of a shard's slots, now and afterwards.
type Share struct {
	Shard uint32 `json:"shard"`
	// Members are the wanted ones. New: the shard has yet to be added.
	Members []string `json:"members"`
	New     bool     `json:"new,omitempty"`
	Now     int      `json:"slots_now"`
	Wanted  int      `json:"slots_wanted"`
	// Bytes is an estimate of its size afterwards.
	Bytes int64 `json:"bytes"`
}

// resharding describes what the plan in the metadata has yet to do, or returns nil for nothing.
func (s State) resharding(next *metadata.Metadata) *Resharding {
	if !next.Resharding() {
		return nil
	}
	r := &Resharding{}
	for g, final := range next.FinalSlots() {
		id := wire.ShardID(g)
		one := Share{Shard: uint32(g), Members: next.Wanted(id), New: g >= len(next.Shards), Now: next.SlotsOf(id).Slots.Count(), Wanted: final.Count()}
		if one.Now+one.Wanted == 0 {
			continue
		}
		one.Bytes = s.sizeOf(final).bytes
		r.Now, r.Wanted, r.Shares = r.Now+min(one.Now, 1), r.Wanted+min(one.Wanted, 1), append(r.Shares, one)
		r.Slots, r.Bytes = r.Slots+next.Awaited(id).Count(), r.Bytes+s.sizeOf(next.Awaited(id)).bytes
	}
	return r
}

// size is that of some keys and values, and the memory that they take in one replica.
type size struct{ bytes, memory int64 }

// sizeOf estimates the size of some slots. It takes all slots of a shard for equally large.
func (s State) sizeOf(set slots.Set) (sum size) {
	for entry := range s.Metadata.Live() {
		owned := s.Metadata.SlotsOf(entry.ID).Slots
		part := int64(owned.Intersect(set).Count())
		if part == 0 {
			continue
		}
		if r := s.seen(entry.ID).Report(); r != nil {
			of := int64(owned.Count() + r.Move.Foreign)
			sum.bytes, sum.memory = sum.bytes+r.Bytes*part/of, sum.memory+r.Memory*part/of
		}
	}
	return sum
}

func (r *Resharding) table() []string {
	rows := []string{"SHARD\tMEMBERS\tSLOTS\tSIZE AFTERWARDS"}
	for _, s := range r.Shares {
		name, size := fmt.Sprint(s.Shard), overview.Bytes(s.Bytes)
		if s.New {
			name += " (new)"
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s", name, strings.Join(overview.Sorted(s.Members), " "), overview.SlotChange(s.Now, s.Wanted), size))
	}
	return overview.Align(rows)
}

func (r *Resharding) summary() string {
	text := fmt.Sprintf("move %s (about %s)", overview.SlotCount(r.Slots), overview.Bytes(r.Bytes))
	if r.Now == r.Wanted {
		return text
	}
	return fmt.Sprintf("go from %d to %s, %s", r.Now, shardCount(r.Wanted), text)
}

func shardCount(n int) string { return fmt.Sprint(n, overview.Plural(n, " shard", " shards")) }

// SameSlots reports whether two plans want the same slots.
func SameSlots(a, b *metadata.Plan) bool { return slices.EqualFunc(a.Slots, b.Slots, slots.Set.Equal) }

// noteSlots adds what an operator has to know about the number of shards.
func (p *Proposal) noteSlots(s State, q Request, next *metadata.Metadata) {
	shards, replicas := len(next.Staying()), len(next.Wanted(0))
	nodes, cores := len(except(names(next), p.Plan.Drained)), s.cores(p.Plan.Drained)
	if cores > 0 {
		p.SuggestedShards = shards
	}
	switch enough := (nodes + replicas - 1) / replicas; {
	case cores == 0:
	case shards > 2*cores:
		p.SuggestedShards = max(enough, cores/replicas)
		p.Notes = append(p.Notes, fmt.Sprintf("the nodes have only %d %s, and many more shards than cores are slower", cores, overview.Plural(cores, "core", "cores")))
	case q.Shards == 0 && p.Resharding == nil:
		p.suggestMore(s, q, enough)
	}
	if p.Resharding == nil {
		return
	}
	var emptied []uint32
	for _, one := range p.Resharding.Shares {
		if one.Wanted == 0 {
			emptied = append(emptied, one.Shard)
		}
	}
	if len(emptied) > 0 {
		p.Notes = append(p.Notes, overview.ShardList(emptied)+" will be empty, and removed after the session-timeout")
	}
	if added := len(p.Plan.Slots); added > len(next.Shards) {
		p.Notes = append(p.Notes, fmt.Sprintf("nodes and clients must reach the %d ports after each node's own, by UDP and TCP", added))
	}
}

// suggestMore names a plan that gives replicas to the nodes without one, and that is not refused.
// enough shards would use all nodes. More only help a leader whose core is full.
func (p *Proposal) suggestMore(s State, q Request, enough int) {
	for q.Shards = enough; q.Shards > p.SuggestedShards; q.Shards-- {
		if _, err := Propose(s, q); err == nil {
			p.Notes = append(p.Notes, fmt.Sprintf("with %s, some nodes have no replica: '%s' uses them", shardCount(p.SuggestedShards), q.command()))
			p.SuggestedShards = q.Shards
			return
		}
	}
}

// cores counts the processors of the nodes that may have replicas. It is 0 unless all have said.
func (s State) cores(drained []string) (sum int) {
	for _, name := range except(names(s.Metadata), drained) {
		if !s.answers(name) || s.Cluster.Node(name).Report().Cores == 0 {
			return 0
		}
		sum += s.Cluster.Node(name).Report().Cores
	}
	return sum
}

// Unreachable returns an error if a shard has removed itself just before it heard that the plan
// gives it slots.
func (p *Proposal) Unreachable(d *metadata.Metadata) error {
	for g, wanted := range p.Plan.Slots {
		if p.Resharding != nil && len(wanted) > 0 && d.Slots.Removed(wire.ShardID(g)) {
			return fmt.Errorf("shard %d was empty, and was removed before it heard of the plan\nHint: run 'anode rebalance --shards %d' again", g, p.Resharding.Wanted)
		}
	}
	return nil
}
