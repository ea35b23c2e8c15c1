package server

import (
	"context"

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
func (n *Node) NeedCheckpoint() { n.hosted.find(0).journal.Suspend() }
