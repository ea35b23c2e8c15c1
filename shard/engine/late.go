package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
)

// Late reports by how much an iteration begins after the deadline.
func (e *Engine) Late(t replica.Instant, by wire.Duration) { e.core.Late(t.Now, by) }

// Expect reports that a request of so many bytes comes next. It returns true if the engine has
// something to send first, see [paxos.Core.Expect].
func (e *Engine) Expect(t replica.Instant, bytes int) bool {
	return e.core.Expect(t.Now, leader.SilenceOfRequest(bytes))
}

// Fitness calls the same method of [paxos.Core].
func (e *Engine) Fitness() *fitness.Member { return e.core.Fitness() }
