package leader

import (
	"math/bits"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// LatencyBuckets is the number of buckets of [Latencies]. The first bucket counts up to 16 us, and
// each further bucket twice as much. The last one counts everything above 2 s.
const LatencyBuckets = 19

const (
	firstBucket  = 16 * wire.Microsecond
	requestKinds = int(wire.KindTopologyReply - wire.KindTopology)
)

// BucketBound returns the longest latency that a bucket counts, and false for the last one, which
// has no bound.
func BucketBound(bucket int) (wire.Duration, bool) {
	return firstBucket << bucket, bucket < LatencyBuckets-1
}

// Latencies counts how long requests took to be answered.
type Latencies struct {
	Buckets [LatencyBuckets]uint64
	Sum     wire.Duration
}

func (l *Latencies) add(d wire.Duration) { l.addCalls(d, 1) }

// addCalls counts a request once for each call that it stands for.
func (l *Latencies) addCalls(d wire.Duration, calls int) {
	d = max(d, 0)
	above := max(d-1, 0) / firstBucket // a bound belongs to the lower bucket
	l.Buckets[min(bits.Len64(uint64(above)), LatencyBuckets-1)] += uint64(calls)
	l.Sum += d * wire.Duration(calls)
}

// Traffic counts the requests of clients since the replica started, and the answers.
type Traffic struct {
	// Answered counts the requests that were processed, by kind. See [Traffic.Of]. The time is from
	// the iteration of the replica in which a request arrived to the one in which it was answered.
	// A request that is answered in the same iteration takes no time. A merged transaction counts
	// once for each part, and a shared read once for each key.
	Answered [requestKinds]Latencies `json:"-"`
	// Refused counts the requests that were not processed, by reason.
	Refused [txn.Reasons]uint64 `json:"-"`
	// Repeated counts commands that had arrived before, because their answers were lost or late.
	Repeated uint64 `json:"repeated" metric:"requests_repeated_total" help:"Commands that clients have retransmitted, because their answers were lost or late."`
	// Waited counts requests that waited for a lock of another transaction.
	Waited uint64 `json:"waited" metric:"requests_waited_total" help:"How often a request waited for a lock of another transaction."`
	// Early counts early replies. The other fields count clients that wanted an early reply and did
	// not get it: because of another transaction, because too many commands were under way, and
	// because the leader sends none.
	Early          uint64 `json:"early" metric:"early_replies_total,result=sent" help:"Transactions whose clients asked for an early reply, by what became of it. With an early reply, a commit takes one round trip."`
	EarlyConflicts uint64 `json:"early_conflicts" metric:"early_replies_total,result=conflict"`
	EarlyBusy      uint64 `json:"early_busy" metric:"early_replies_total,result=busy"`
	EarlyOff       uint64 `json:"early_off" metric:"early_replies_total,result=off"`
	// Recorded counts the proposals that this replica has recorded as a follower, and NotRecorded
	// those that it has not, mostly because they conflict with a recorded one. See
	// [Leader.CountProposal].
	Recorded    uint64 `json:"recorded" metric:"proposals_total,result=recorded" help:"Transactions that clients have sent to this replica as a follower. If a follower does not record one, its commit takes two round trips."`
	NotRecorded uint64 `json:"not_recorded" metric:"proposals_total,result=not_recorded"`
	// LastPrepares counts the Prepares for which this shard was the last agent, and PipelinedTurns
	// the requests for pipelined turns.
	LastPrepares   uint64 `json:"last_prepares" metric:"prepares_last_total" help:"Prepares that came after the votes of all other shards, so that they take no lock at a hot key."`
	PipelinedTurns uint64 `json:"pipelined_turns" metric:"turns_pipelined_total" help:"Requests for a pipelined turn at a hot key."`
	// FastReads counts the reads whose clients ask the followers.
	FastReads uint64 `json:"-"`
	// Conflicts counts transactions that were voted down.
	Conflicts uint64 `json:"conflicts" metric:"transactions_conflicted_total" help:"Transactions that failed validation, and reads that were found stale, because of a conflict."`
}

// RequestKinds returns the kinds of requests that [Traffic] counts.
func RequestKinds() (kinds []wire.Kind) {
	for k := wire.KindTopology + 1; k < wire.KindTopologyReply; k++ {
		// A Propose and a CachedRead count as what they carry, and a Confirm is for followers.
		carries := k == wire.KindPropose || k == wire.KindCachedRead
		atBasePort := k == wire.KindStatus || k == wire.KindLogin || k == wire.KindMetadata
		if k.Known() && k.FromClient() && !atBasePort && !carries && k != wire.KindConfirm {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// Of returns the latencies of one kind of request.
func (t *Traffic) Of(k wire.Kind) *Latencies { return &t.Answered[k-wire.KindTopology] }

func (t *Traffic) countAnswer(k wire.Kind, took wire.Duration) { t.Of(k).add(took) }

// countResult counts a command that was applied, unless it is one of the leader's own.
func (l *Leader) countResult(r *request, result *participant.Result) {
	if len(r.senders) == 0 || !r.kind.FromClient() {
		return
	}
	l.traffic.Of(r.kind).addCalls(l.now.Sub(r.since), r.calls(result))
	l.fast.commits.Add(l.now, l.now.Sub(r.since))
	if r.work() != nil && result.Status == txn.StatusNo && result.Failure == 0 {
		l.countConflict(result.Key)
	}
}

// calls returns how many transactions of callers a command has served. After a no, the parts of a
// merged one come again. Parts only names those that write here, so the last ones may be missed.
func (r *request) calls(result *participant.Result) int {
	var parts txn.Parts
	switch c := r.command.(type) {
	case *participant.Submit:
		parts = c.Message.Parts
	case *participant.Prepare:
		parts = c.Message.Parts
	}
	if len(parts) == 0 || result.Status == txn.StatusNo {
		return 1
	}
	return int(parts[len(parts)-1]) + 1
}

// calls returns how many reads of callers an answer serves. A shared read does not tell whose its
// keys are, so each counts. Those that were skipped come again.
func (r *read) calls(reply *txn.ReadReply) int {
	if !r.Shared {
		return 1
	}
	return len(r.Keys) - bits.OnesCount64(reply.Skipped)
}

// countConflict counts a transaction that was voted down because of a key.
func (l *Leader) countConflict(key []byte) {
	l.traffic.Conflicts++
	l.contended.add(l.now, key)
}

// countWait counts a request that waits for the lock of a key.
func (l *Leader) countWait(key []byte) {
	l.traffic.Waited++
	l.contended.add(l.now, key)
}

// CountProposal counts a proposal that a client has sent to this replica as a follower.
func (l *Leader) CountProposal(recorded bool) {
	if recorded {
		l.traffic.Recorded++
	} else {
		l.traffic.NotRecorded++
	}
}

// Traffic returns the counts. The leader continues to update them.
func (l *Leader) Traffic() *Traffic { return &l.traffic }
