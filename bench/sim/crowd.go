package sim

import (
	"context"
	"math/rand"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// In some runs the first client has a crowd of further callers. They run the same transactions as
// all others, in bursts, so that they share requests.

// Situations of callers that share requests.
const (
	sharedRead    = "read that shared a request"
	sharedSkipped = "shared read with a key that the leader skipped"
	mergedCommit  = "commit merged with others"
	mergedAcross  = "commit over several shards merged with others"
	mergedSum     = "addition merged with others"
	mergedResent  = "merged commit sent again"
	mergedLeft    = "caller that left a merged commit"
	mergedAsked   = "outcome that a caller has asked for after it had left"
)

const (
	// firstOfCrowd is the number of the first caller of a crowd in the history.
	firstOfCrowd = 50_000
	// burstLength is the number of transactions of each caller in a burst, and burstPause the
	// longest time between two bursts.
	burstLength = 3
	burstPause  = 500 * wire.Millisecond
)

// drawCrowd gives a third of the runs a crowd. The keys of a run are so few that a client would
// soon stop sharing, so most crowds go on whatever the conflicts.
func (p *Plan) drawCrowd(seed int64) {
	if r := rand.New(rand.NewSource(seed ^ 0x63726f7764)); r.Intn(3) == 0 {
		p.Crowd, p.Stubborn = 8+r.Intn(9), r.Intn(5) > 0
	}
}

// maxConflicts returns [batch.Config.MaxConflicts].
func (p Plan) maxConflicts() float64 {
	if p.Stubborn {
		return txn.MaxParts
	}
	return 0
}

// startCrowd adds the callers of the crowd, if the run has one, and begins its bursts.
func (s *simulation) startCrowd() {
	if s.plan().Crowd == 0 {
		return
	}
	first := s.clients[0]
	first.crowded = true
	for i := range s.plan().Crowd {
		s.crowd = append(s.crowd, first.newCaller(firstOfCrowd+i))
	}
	var again func()
	again = func() {
		s.burst()
		s.w.after(s.w.between(0, burstPause+4*s.pauses()), again)
	}
	s.w.after(s.w.between(0, burstPause), again)
}

// burst lets the idle callers of the crowd begin at once.
func (s *simulation) burst() {
	for pair, c := range s.crowd {
		if c.busy() || s.stopping {
			continue
		}
		c.do(func(ctx context.Context) {
			for i := 0; i < burstLength && !s.stopping; i++ {
				c.stepOfBurst(ctx, pair)
			}
		}, func() {})
	}
}

// stepOfBurst runs a transaction of a caller of the crowd. Most are of kinds that can be merged.
func (c *caller) stepOfBurst(ctx context.Context, pair int) {
	c.Timeout = c.s.patience()
	c.drawImpatience()
	switch c.Rand.IntN(9) {
	case 0:
		c.Put(ctx, c.AnyRegister())
	case 1:
		c.ViewKeys(ctx, c.Keys.Key(programs.Account, c.Rand.IntN(c.Keys.Accounts)), c.AnyRegister())
	case 2, 3, 4, 5:
		c.UsePair(ctx, pair)
	case 6:
		c.AddToBoth(ctx)
	default:
		c.step(ctx)
	}
}
