package journal

import (
	"sync/atomic"
	"time"
)

const (
	// brakeFactor is the longest pause after a write, as a multiple of the time that it took. So a
	// checkpoint that hangs does not stop the journal.
	brakeFactor = 8
	maxBrake    = 50 * time.Millisecond
)

// brake makes the writer leave the disk to a checkpoint that hurries and still falls behind. The
// writer needs less time for a byte, so the journal would grow to many times the size of the data.
type brake struct {
	// from is the position beyond which the writer pauses, or 0.
	from atomic.Uint64
}

func (b *brake) holds(position uint64) bool {
	from := b.from.Load()
	return from != 0 && position > from
}

// pause follows a write that took some time, and ended at a position.
func (b *brake) pause(position uint64, took time.Duration) {
	for began := time.Now(); b.holds(position) && time.Since(began) < min(brakeFactor*took, maxBrake); {
		time.Sleep(time.Millisecond)
	}
}
