package leader

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// Unanswered returns the shards for which transaction recovery waits to settle transactions that
// have been prepared for some time at least.
func (l *Leader) Unanswered(age wire.Duration) (shards []wire.GroupID) {
	for _, q := range l.recovery.inquiries {
		for i := range q.asked {
			if a := &q.asked[i]; a.request != nil && q.prepared && l.now.Sub(q.since) >= age {
				shards = append(shards, a.Group)
			}
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}
