package server

import (
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/participant"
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

// PressedCheckpoint writes a checkpoint of shard 0 with rests of a second, while another snapshot
// keeps what overwrite has replaced. overwrite is called until that is enough to hurry.
func (n *Node) PressedCheckpoint(overwrite func(), within time.Duration) (err error) {
	s, ctx := n.hosted.find(0), context.Background()
	for !s.checkpointing.CompareAndSwap(false, true) {
		time.Sleep(time.Millisecond)
	}
	_ = s.do(ctx, func(r *replica.Replica) { engineOf(r).Snapshot() })
	var file *journal.Checkpoint
	var state *participant.Snapshot
	for file == nil && err == nil {
		overwrite()
		err = s.do(ctx, func(r *replica.Replica) {
			if hurry, _ := engineOf(r).Pressure(); hurry {
				snapshot, records, _ := engineOf(r).Checkpoint()
				state = snapshot
				file, _ = s.journal.BeginCheckpoint(state.Op(), records)
			}
		})
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return n.journals.writeSnapshot(ctx, s, file, state, 1e6)
}

// CheckpointAcross begins a checkpoint of shard 0, calls a function, and writes the checkpoint. It
// reports whether that was given up because its data is gone.
func (n *Node) CheckpointAcross(change func()) (outdated bool, err error) {
	s, ctx := n.hosted.find(0), context.Background()
	for !s.checkpointing.CompareAndSwap(false, true) {
		time.Sleep(time.Millisecond)
	}
	defer s.checkpointing.Store(false)
	var file *journal.Checkpoint
	var state *participant.Snapshot
	for file == nil && err == nil {
		err = s.do(ctx, func(r *replica.Replica) {
			snapshot, records, _ := engineOf(r).Checkpoint()
			state = snapshot
			file, _ = s.journal.BeginCheckpoint(state.Op(), records)
			s.leftovers.note(time.Now(), sizeOf(engineOf(r).Participant(), s.journal.Stats()))
		})
	}
	if err != nil {
		return false, err
	}
	change()
	err = n.journals.writeSnapshot(ctx, s, file, state, 0)
	if errors.Is(err, errOutdated) {
		return true, nil
	}
	return false, err
}
