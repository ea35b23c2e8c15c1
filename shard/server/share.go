package server

import (
	"cmp"

	"github.com/anodekv/anode/txn/history"
)

const (
	// nodeLogBytes limits the applied entries in the logs of all replicas of a node together. A
	// replica that was away for a short time copies these entries, and needs no snapshot.
	nodeLogBytes = 24 << 20
	// minLogBytes is the least that each replica keeps. With less, a member would need a snapshot
	// after each short pause.
	minLogBytes = 1 << 20
	// maxPinBytes limits a log while another member catches up, unless eight times its usual size
	// is more.
	maxPinBytes = 64 << 20
	// historyShare is the divisor of a node's memory for the histories of all its replicas.
	historyShare = 16
)

// shareMemory divides the memory of a node, and limits the logs and histories of its replicas.
func (c *Config) shareMemory() memoryPlan {
	replicas := max(len(c.Topology.ReplicasOn(c.Name)), 1)
	plan := planMemory(c.MemoryLimit, replicas)
	if c.MemoryLimit != 0 {
		c.WatchHistory = min(cmp.Or(c.WatchHistory, history.DefaultBytes), c.MemoryLimit/historyShare/int64(replicas))
	}
	lower(&c.Limits.KeepBytes, plan.keep)
	lower(&c.Limits.PinBytes, plan.pin)
	return plan
}

// lower replaces a limit that is not set, or higher.
func lower(limit *int, to int) {
	if *limit == 0 || *limit > to {
		*limit = to
	}
}
