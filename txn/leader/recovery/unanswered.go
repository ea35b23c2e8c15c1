package recovery

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// maxNamed bounds the shards that one refusal names.
const maxNamed = 8

// Unanswered names the shards whose votes prepared transactions have lacked for times.DoubtTime.
func (r *Recovery) Unanswered(now wire.Time) string {
	var shards []string
	for _, q := range r.inquiries {
		for i := range q.asked {
			if a := &q.asked[i]; a.request != nil && q.prepared && now.Sub(q.since) >= times.DoubtTime {
				shards = append(shards, a.Shard.String())
			}
		}
	}
	slices.Sort(shards)
	return strings.Join(slices.Compact(shards), ", ")
}

// Stranded returns a shard that does not answer, and for which a transaction waits that has locked
// a key. It returns false if there is none, or if nobody has been asked yet.
func (r *Recovery) Stranded(now wire.Time, key []byte) (wire.ShardID, bool) {
	if len(r.inquiries) == 0 {
		return 0, false
	}
	for _, g := range r.partners(key) {
		if _, stalled := r.shard.Others.StalledCommands(now, r.shard.Others.Shard(g), times.PromptRecovery); stalled {
			return g, true
		}
	}
	for _, id := range (participant.Locks{Reader: r.shard.State}).Holders(key) {
		if g, hangs := r.byID[id].awaitsDisks(now); hangs {
			return g, true
		}
	}
	return 0, false
}

// awaitsDisks returns a participant whose answer has waited for its disks for too long. q may be
// nil.
func (q *inquiry) awaitsDisks(now wire.Time) (wire.ShardID, bool) {
	if q == nil {
		return 0, false
	}
	for _, a := range q.asked {
		if req := a.request; req != nil && req.Cause.Reason == txn.ReasonWaited && now.Sub(req.Begun()) >= times.PromptRecovery {
			return a.Shard, true
		}
	}
	return 0, false
}

// partners returns the other participants of the transactions that have locked a key.
func (r *Recovery) partners(key []byte) (shards []wire.ShardID) {
	for _, id := range (participant.Locks{Reader: r.shard.State}).Holders(key) {
		vote, _ := r.shard.State.Find(id)
		for _, m := range vote.Members {
			if m.Shard != r.shard.State.Shard() && vote.Standing != twopc.Withdrawn {
				shards = append(shards, m.Shard)
			}
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

// ExplainLock returns what a request is told that waits for a key.
func (r *Recovery) ExplainLock(now wire.Time, key []byte) *txn.Refusal {
	if g, stranded := r.Stranded(now, key); stranded {
		return &txn.Refusal{Reason: txn.ReasonStranded, Shard: uint32(g)}
	}
	why := &txn.Refusal{Reason: txn.ReasonLocked}
	if shards := r.partners(key); len(shards) > 0 {
		names := make([]string, min(len(shards), maxNamed))
		for i := range names {
			names[i] = fmt.Sprint("shard ", uint32(shards[i]))
		}
		why.Detail = "its transaction also needs " + strings.Join(names, ", ")
	}
	return why
}
