package multipaxos

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard/replica"
)

// Late reports by how much a turn begins after the deadline.
func (e *Engine) Late(t replica.Instant, by wire.Duration) { e.core.Late(t.Now, by) }
