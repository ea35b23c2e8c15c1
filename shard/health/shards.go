package health

import (
	"fmt"

	"github.com/anodekv/anode/shard/admin"
)

const (
	// fullLoop is the load from which on a leader limits its shard.
	fullLoop = 0.7
	// largeShard is the memory from which on the start or the copy of a shard takes minutes.
	largeShard = 16 << 30
	// spareCores must be free for another shard: one for its loop, and one for the network, the
	// disk and the garbage collector.
	spareCores = 2
)

// ofShardCount reports that more shards would help a leader. Each shard uses one core of a node,
// for its requests and also for its start.
func (s *diagnosis) ofShardCount() admin.Problem {
	var why string
	switch {
	case !s.Role.Serving:
		return admin.Problem{}
	case s.Busy.Lasting > fullLoop && s.node.freeCores() >= spareCores:
		why = fmt.Sprintf("the leader is busy for more than %.0f %% of the time, and the node has idle cores", 100*fullLoop)
	case s.Memory > largeShard && s.node.Cores-len(s.node.Replicas) >= spareCores:
		why = fmt.Sprintf("the shard has more than %d GiB, so its start or copy takes minutes on one core", largeShard>>30)
	default:
		return admin.Problem{}
	}
	p := s.problem(admin.CauseFewShards, admin.Warning, "%s: add shards with `anode rebalance --shards N`; "+
		"transactions over several shards take more processor time, and one key or hash tag stays in one shard", why)
	p.Resolved = "the shard needs no split any more"
	return p
}

// freeCores returns how many cores the replicas' loops and other processes leave to the node.
func (n *Node) freeCores() float64 {
	idle := float64(n.Cores)
	for i := range n.Replicas {
		idle -= n.Replicas[i].Busy.Lasting
	}
	return min(idle, n.IdleCores)
}
