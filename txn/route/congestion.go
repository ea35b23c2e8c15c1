package route

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// With many clients, requests wait in queues that none of them sees: at the leaders, and for the
// processors of the clients' hosts. Each client has few requests, so the estimates for one shard
// and class learn slowly. Whatever it sends because an answer is late makes the queues longer.

// congestionFactor allows for the variation of delays.
const congestionFactor = 4

// congestion has the times of the last answers of all shards. A loss or a lock delays some answers,
// and overload delays all.
type congestion struct {
	took    [4]wire.Duration
	answers int
}

func (c *congestion) add(took wire.Duration) {
	c.took[c.answers%len(c.took)] = took
	c.answers++
}

// Congestion returns by how much the owner should lengthen its timers. It is 0 unless all of the
// last answers were delayed.
func (s *Sender) Congestion() wire.Duration {
	c := &s.congestion
	if c.answers == 0 || c.took[(c.answers-1)%len(c.took)] <= times.PromptAnswer {
		return 0
	}
	delay := slices.Min(c.took[:min(c.answers, len(c.took))]) - times.PromptAnswer
	delay = min(delay, 2*(slices.Max(c.took[:])-slices.Min(c.took[:]))) // equal delays are distance
	return min(congestionFactor*max(delay, 0), times.MaxCongestion)
}
