package replica

import (
	"fmt"

	"github.com/anodekv/anode/internal/seal"
	"github.com/anodekv/anode/paxos/wire"
)

// openStored decrypts a frame that the kernel has stored. The kernel's copy stays as it is, because
// the next process reads it if this one is killed. Any user can send a proposal that does not
// decrypt. That is returned as it came, without a ticket, and the engine only frees its cells.
func (r *Replica) openStored(stored wire.Frame) wire.Frame {
	f, err := r.cipher.OpenStored(stored, &r.offload.opened)
	switch {
	case err == nil:
		return f
	case stored.Kind == wire.KindPropose:
		return stored
	}
	// The replica must not go on without an entry that was acknowledged in its name.
	panic(fmt.Sprintf("replica: op %d has a valid MAC of the leader, and does not decrypt: %v", stored.Op, err))
}

// acceptSize returns the size on the wire of an Accept with so many bytes in its body.
func (r *Replica) acceptSize(body int) int {
	if r.cfg.Secrets.EncryptsForNodes() {
		body += seal.NodeOverhead
	}
	return wire.HeaderSize + body
}
