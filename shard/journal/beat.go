package journal

import "time"

// beat says when records in a shared ring are written if nobody asks for it. The journals of a node
// have the same beat, so its process wakes up once for all of them, and the system merges their
// syncs. That halves the processor time of a write. Each journal still writes by itself, so a file
// that hangs delays no other.
type beat struct {
	origin time.Time // see Config.Beat
	delay  time.Duration
	// asked means that the last write was asked for. The next one probably is, too, before the
	// delay has passed. A write on the beat would be an extra one.
	asked bool
}

// due returns when to write a record that was appended at a time. That is never later than the
// delay allows.
func (b *beat) due(appended time.Time) time.Time {
	if b.asked || b.origin.IsZero() || b.delay <= 0 {
		return appended.Add(b.delay)
	}
	return appended.Add(b.delay - max(0, appended.Sub(b.origin))%b.delay)
}
