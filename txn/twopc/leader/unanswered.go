package leader

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/paxos/wire"
)

// doubtTime is for how long a transaction may be prepared before an operator hears of it.
const doubtTime = 30 * wire.Second

// unanswered returns [Stats.Unanswered].
func (r *recovery) unanswered(now wire.Time) string {
	var shards []string
	for _, q := range r.inquiries {
		for i := range q.asked {
			if a := &q.asked[i]; a.request != nil && q.prepared && now.Sub(q.since) >= doubtTime {
				shards = append(shards, a.Group.String())
			}
		}
	}
	slices.Sort(shards)
	return strings.Join(slices.Compact(shards), ", ")
}
