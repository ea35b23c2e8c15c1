package sim

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
)

// Situations of members that catch up from a journal.
const (
	archiveRead    = "entries from a journal for a member that lags"
	archiveDamaged = "damaged segment while a member catches up"
	archiveRemoved = "segments removed while a member catches up"
)

// archive models how a process reads its journal for members that lag.
type archive struct {
	*journal
	// lost is the op up to which segments cannot be read.
	lost wire.Op
}

// Oldest implements [paxos.Archive]. States are so small that the room is ignored.
func (a *archive) Oldest(int) wire.Op {
	if !a.disk.begun || a.disk.replaced {
		return math.MaxUint64
	}
	return max(a.disk.base, a.lost)
}

// Bytes implements [paxos.Archive].
func (a *archive) Bytes(after wire.Op) int {
	return int(max(a.disk.last(), after)-after) * a.s.c.plan.Batch
}

// Entries implements [paxos.Archive].
func (a *archive) Entries(_ wire.ReplicaID, after, upTo wire.Op) [][]byte {
	c, log := a.s.c, &a.disk
	if len(a.waiting) > 0 {
		upTo = min(upTo, log.chosen)
	}
	switch upTo = min(upTo, log.last()); {
	case after < a.Oldest(0) || after >= upTo || a.hangs || c.w.chance(0.2):
	case c.w.chance(0.04):
		a.lost = after + 1
		c.situations[archiveDamaged]++
	case c.w.chance(0.03):
		a.lost = log.last()
		c.situations[archiveRemoved]++
	default:
		c.situations[archiveRead]++
		return log.bodies[after-log.base : min(upTo, after+1+wire.Op(c.w.rand.Intn(200)))-log.base]
	}
	return nil
}
