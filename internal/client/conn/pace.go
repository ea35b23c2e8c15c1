package conn

import (
	"time"

	"github.com/anodekv/anode/paxos/wire"
)

// A caller is eager if it calls within eagerGap of each answer, and has done so after a commit,
// too. Its next call will probably receive the final votes of its last commit, so the loop leaves
// them to it for voteWait.
const eagerGap, voteWait = 250 * wire.Microsecond, time.Millisecond

// pace follows the pauses of a single caller.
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
	case now.Sub(p.answeredAt) >= eagerGap:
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
	return p.answeredAt.Add(wire.Duration(voteWait))
}
