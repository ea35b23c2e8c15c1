package server

import (
	"time"

	"github.com/anodekv/anode/shard/journal"
)

// A damaged write of the node log takes the records that no segment has. So a shard in use also
// writes its segments soon. An idle one does not: its entries only move its clock, and a write for
// each would wear the disk.
const (
	secondCopyVersions = 16
	secondCopyEvery    = 500 * time.Millisecond
)

// secondCopy remembers when a replica has last asked for that. Only its goroutine uses it.
type secondCopy struct {
	at    time.Time
	added uint64
}

// keep asks a journal to write its segments if the store has got enough versions since.
func (c *secondCopy) keep(j *journal.Journal, added uint64) {
	if now := time.Now(); added-c.added >= secondCopyVersions && now.Sub(c.at) >= secondCopyEvery {
		c.at, c.added = now, added
		j.WriteSegments()
	}
}
