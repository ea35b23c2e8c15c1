package engine

import "github.com/anodekv/anode/txn/leader"

// SetIdle says whether the replica has time to spare, see [leader.Load].
func (e *Engine) SetIdle(idle bool) {
	if e.leader.Load = leader.Busy; idle {
		e.leader.Load = leader.Idle
	}
}
