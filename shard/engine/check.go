package engine

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
)

// CheckDone looks for work that no event has asked for. Tests and the simulator call it when all
// duties are carried out. It asks the core and the leader for their duties although none are due,
// and compares what the leader was told with a fresh computation. After an error the engine must
// not be used.
func (e *Engine) CheckDone(now wire.Time) error {
	if e.core.Due() || e.leader.Due() {
		return errors.New("the last Ready has not asked for another one")
	}
	if fresh := e.core.DiskOp(); fresh != e.lastReady.diskOp {
		return fmt.Errorf("the leader knows the disk op %d, and it is %d", e.lastReady.diskOp, fresh)
	}
	if !e.lastReady.steady {
		return nil
	}
	if own, shard := e.state.Applied().Generation(), e.core.Membership().Epoch.Generation(); own != shard {
		return fmt.Errorf("the state is of generation %d, and the log of generation %d", own, shard)
	}
	if r := e.core.Ready(); !r.Empty() {
		return fmt.Errorf("the core has duties without an event: %+v", r)
	}
	if at, ok := e.leader.NextDeadline(); ok && at <= now {
		return nil // it has asked for a tick
	}
	if p := e.leader.Ready(); len(p.Propose)+len(p.Ask)+len(p.Replies) > 0 || p.Write || p.Confirm.Number != 0 {
		return fmt.Errorf("the leader has duties without an event: %+v", p)
	}
	return nil
}
