package server

import (
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// HistoryLimits returns the limit of the history of each replica that answers.
func (n *Node) HistoryLimits(ctx context.Context) (limits []int64) {
	for _, s := range n.hosted.all() {
		if limit, err := ask(ctx, s, func(r *replica.Replica) int64 { return engineOf(r).Participant().History().Limit() }); err == nil {
			limits = append(limits, limit)
		}
	}
	return limits
}

// BlockPort reports that another node's port for a shard accepts no TCP connections.
func (n *Node) BlockPort(name string, id topology.ID) {
	n.blocked.set(name, n.replicaAddr(name, id), errors.New("refused"))
}

// SawClientsLongAgo gives the node a client in plaintext, whose minute is over.
func (n *Node) SawClientsLongAgo() {
	c := &n.status.clearClients
	c.mu.Lock()
	c.seen = map[wire.Addr]time.Time{{}: {}}
	c.mu.Unlock()
}
