package server

import (
	"context"
	"errors"

	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// WithState calls fn in the goroutine of shard 0, if that runs.
func (n *Node) WithState(fn func(*participant.Reader)) {
	if s := n.hosted.find(0); s != nil {
		_ = s.do(context.Background(), func(r *replica.Replica) { fn(engineOf(r).Participant()) })
	}
}

// Pressed reports whether shard 0 waits for its checkpoint to free memory.
func (n *Node) Pressed() bool {
	err, _ := ask(context.Background(), n.hosted.find(0), (*replica.Replica).DiskError)
	return errors.Is(err, errPressure)
}

// HoldCheckpoints keeps the turns of checkpoints from them, as a slow disk would.
func (n *Node) HoldCheckpoints() (release func()) {
	for range cap(n.journals.turns) {
		n.journals.turns <- struct{}{}
	}
	return func() {
		for range cap(n.journals.turns) {
			<-n.journals.turns
		}
	}
}
