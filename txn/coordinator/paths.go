package coordinator

import (
	"cmp"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// paths chooses between the fast and the slow path. Reads and commits are counted apart, because
// commits may also wait for disks.
type paths struct {
	reads, commits fastpath.Rule
	unqueued       wire.Duration // see [Coordinator.Unqueued]
	// writers counts the commits with reads since the last linearizable read or validation.
	writers int
}

// takesFastPath applies a rule, unless the owner's connection has no fast path.
func (cfg *Config) takesFastPath(rule *fastpath.Rule) bool {
	return rule.Fast() && (cfg.LogOnly == nil || !cfg.LogOnly())
}

// countTime records how long the caller of a transaction has waited for the outcome. Older
// leaders do not say what the fast path saves, so the fastest commit stands for that.
func (w *paths) countTime(now wire.Time, t *transaction) {
	t.took = now.Sub(t.begun)
	w.unqueued = t.addUnqueued(now)
	if t.last != nil { // its further round trips are no queue
		return
	}
	var saves wire.Duration
	for i := range t.participants {
		saves = max(saves, t.participants[i].shard.earlySaves)
	}
	w.commits.Took(now, t.took, cmp.Or(saves, w.unqueued))
	if t.stage == stageAborting {
		w.commits.Failed()
	}
}

// countVote records that the log of a participant has answered a proposal.
func (w *paths) countVote(now wire.Time, p *participant, status txn.Status) {
	if p.tally == nil || p.logged || status != txn.StatusYes && status != txn.StatusCommitted {
		return
	}
	t := p.transaction
	p.logged = true
	if t.logged++; t.logged == len(t.participants) {
		took := now.Sub(t.begun)
		w.commits.Proposed(cmp.Or(t.took, took), took)
	}
}
