package coordinator

import (
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/fastpath"
)

// Interim is a validation after which its transaction goes on. It belongs to the coordinator until
// the operation is complete. It can serve several operations, each with a part of the reads.
type Interim struct {
	// After and Until are the same as in [txn.ValidateRequest].
	After txn.Timestamp
	Until bool
	// Window is that of the valid answers.
	Window fastpath.Window
	// ConflictAt is the clock of the shard that has found a conflict.
	ConflictAt txn.Timestamp
}

// take adds a confirmed answer to a request that began at a tick.
func (v *Interim) take(r *txn.ValidateReply, began fastpath.Tick) {
	if !r.Valid {
		v.ConflictAt = r.Clock
		return
	}
	w := fastpath.Window{From: began, To: began}
	w.SetTimestamps(r.Clock, r.Clock)
	v.Window = v.Window.And(w)
}
