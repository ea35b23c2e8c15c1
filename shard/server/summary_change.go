package server

import (
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/internal/health"
	"github.com/anodekv/anode/shard/internal/process"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// DataLimit returns how much memory the data of a node may take, given its [Config.MemoryLimit] and
// the number of its replicas. Both limits are 0 if there is none.
func DataLimit(memoryLimit int64, replicas int) int64 {
	return process.NewMemory(memoryLimit, replicas).Plan().Data
}

// summarizeChange adds what a command needs to plan a change of members, and to follow it.
func (n *Node) summarizeChange(out *status.Node, state *health.Node) {
	out.Level, out.AllowedLevel = uint32(participant.NewestLevel), uint32(n.cfg.FeatureLevel)
	out.MemoryLimit, out.DiskFree, out.Learners = n.memory.Plan().Limit, n.diskFree(), state.Learners
	d := &n.view().directory
	out.Plan, out.Drained = d.Plan.Counter, d.Plan.Drained
	for _, other := range d.Nodes {
		if other.Zone == "" || other.Removed {
			continue
		}
		i := slices.IndexFunc(out.Zones, func(z status.Zone) bool { return z.Name == other.Zone })
		if i < 0 {
			i, out.Zones = len(out.Zones), append(out.Zones, status.Zone{Name: other.Zone})
		}
		out.Zones[i].Nodes = append(out.Zones[i].Nodes, other.Name)
	}
}

// describeChange is [Node.summarizeChange] for the admin endpoint.
func (n *Node) describeChange(out *admin.NodeStatus, state *health.Node) {
	d := &n.view().directory
	self, _ := d.Node(n.cfg.Name)
	out.Zone, out.DiskFree = self.Zone, n.diskFree()
	out.Drained = self.Removed || slices.Contains(d.Plan.Drained, n.cfg.Name) && len(n.topology().ReplicasOn(n.cfg.Name)) == 0
	for _, l := range state.Learners {
		out.Learners = append(out.Learners, admin.LearnerStatus{Shard: shard.ID(l.Shard), Copied: l.Copied, Total: l.Total, Ready: l.Ready})
	}
}

// diskFree returns the room that is left in the data directory, or -1. A file system that hangs
// must not hold up the status, which reports it. So at most one call is under way, and nobody waits
// long for it.
func (n *Node) diskFree() int64 {
	const patience = 50 * time.Millisecond
	if n.room.asking.CompareAndSwap(false, true) {
		answered := make(chan struct{})
		go func() {
			defer close(answered)
			defer n.room.asking.Store(false)
			var s unix.Statfs_t
			if unix.Statfs(n.cfg.DataDir, &s) != nil {
				n.room.free.Store(nil)
				return
			}
			n.room.free.Store(new(int64(s.Bavail * uint64(s.Bsize))))
		}()
		select {
		case <-answered:
		case <-time.After(patience):
		}
	}
	if free := n.room.free.Load(); free != nil {
		return *free
	}
	return -1
}

// diskRoom is the last answer about the room in the data directory.
type diskRoom struct {
	asking atomic.Bool
	free   atomic.Pointer[int64]
}
