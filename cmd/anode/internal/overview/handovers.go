package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Handover is a shard that a node has lately given to another leader, because of its load.
type Handover struct {
	Shard uint32 `json:"shard"`
	From  string `json:"from"`
	To    string `json:"to"`
	Why   string `json:"reason"`
	// Ago is in whole seconds.
	Ago int64 `json:"seconds_ago"`
}

// handovers collects those of all nodes, the oldest first.
func (c *Cluster) handovers() (all []Handover) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		for _, h := range slices.Backward(n.report.Handovers) {
			all = append(all, Handover{h.Shard, n.Node, h.To, h.Why, int64(time.Duration(h.Ago + n.report.Age).Seconds())})
		}
	}
	slices.SortStableFunc(all, func(a, b Handover) int { return cmp.Compare(b.Ago, a.Ago) })
	return all
}

func (h Handover) String() string {
	return fmt.Sprintf("%s gave shard %d to %s %v ago: %s", h.From, h.Shard, h.To, time.Duration(h.Ago)*time.Second, h.Why)
}
