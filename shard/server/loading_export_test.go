package server

import (
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/txn/topology"
)

// Reload lets a replica load its data again, as when it needs the keys that it has dropped.
func (n *Node) Reload(id topology.ID) {
	s := n.hosted.find(id)
	s.reloads.Store(true)
	wait.Wake(s.wakeKeeper)
}
