package conn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// pace follows the pauses of a single caller. It is eager if it calls within [times.EagerGap] of
// each answer, and has done so after a commit, too.
type pace struct {
	answeredAt wire.Time
	lastKind   Kind // of the call that was answered then
	eager      bool
}

func (p *pace) answered(now wire.Time, kind Kind) {
	p.answeredAt = now
	p.lastKind = kind
}

func (p *pace) called(now wire.Time) {
	switch {
	case now.Sub(p.answeredAt) >= times.EagerGap:
		p.eager = false
	case p.lastKind == Commit:
		p.eager = true
	}
}

// votesDue returns from when on the loop must receive final votes.
func (p *pace) votesDue() wire.Time {
	if !p.eager {
		return 0
	}
	return p.answeredAt.Add(wire.Duration(times.VoteWait))
}
