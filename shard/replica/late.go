package replica

import "github.com/anodekv/anode/paxos/wire"

// lenient is implemented by an engine that does not blame others for the time in which it has not
// run itself.
type lenient interface {
	// Late reports by how much a turn begins after the engine's deadline.
	Late(t Instant, by wire.Duration)
}

// reportLate tells the engine if it has missed its deadline, because the machine is busy, the last
// turn took long, or the replica has paused.
func (r *Replica) reportLate(t Instant) {
	if by := t.Now.Sub(r.dueAt); r.dueAt != 0 && by > tickEvery {
		if e, ok := r.engine.(lenient); ok {
			e.Late(t, by)
		}
	}
	r.dueAt = 0
}
