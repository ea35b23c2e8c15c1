package server

import "github.com/anodekv/anode/shard"

// topology returns the present layout of the cluster. Any goroutine may call it, and none may
// change the result.
func (n *Node) topology() *shard.Topology { return &n.cfg.Topology }
