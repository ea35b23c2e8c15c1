package recovery

import (
	"slices"
	"strings"

	"github.com/anodekv/anode/paxos/wire"
)

// DoubtTime is for how long a transaction may be prepared before an operator hears of it.
const DoubtTime = 30 * wire.Second

// Unanswered names the shards whose votes prepared transactions have lacked for DoubtTime.
func (r *Recovery) Unanswered(now wire.Time) string {
	var shards []string
	for _, q := range r.inquiries {
		for i := range q.asked {
			if a := &q.asked[i]; a.request != nil && q.prepared && now.Sub(q.since) >= DoubtTime {
				shards = append(shards, a.Group.String())
			}
		}
	}
	slices.Sort(shards)
	return strings.Join(slices.Compact(shards), ", ")
}
