package server

import (
	"context"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/replica"
)

// Flip flips bits in the last byte of a value of shard 0, in memory, and returns the value.
func (n *Node) Flip(ctx context.Context, key string, bits byte) (value string) {
	if s := n.hosted.find(0); s != nil {
		value, _ = ask(ctx, s, func(r *replica.Replica) string {
			v, ok := engineOf(r).Participant().Store().Latest([]byte(key))
			if ok && bits != 0 {
				v.Value[len(v.Value)-1] ^= bits
			}
			return string(v.Value)
		})
	}
	return value
}

// NeedCheckpoint makes a checkpoint of shard 0 due.
func (n *Node) NeedCheckpoint(ctx context.Context) {
	s := n.hosted.find(0)
	s.writeSegments(ctx)
	s.journal.Suspend()
}

// writeSegments waits until the segments have the records so far. While only the node log has them,
// a loss of the segments needs no checkpoint.
func (s *hosted) writeSegments(ctx context.Context) {
	end, _ := ask(ctx, s, func(*replica.Replica) uint64 {
		s.journal.WriteSegments()
		end, _ := s.journal.Positions()
		return end
	})
	for s.journal.Stats().Position < end && wait.Sleep(ctx, time.Millisecond) {
	}
}
