package journal

import (
	"context"
	"os"
)

// A journal reuses its segments, and so keeps its size after the state has shrunk. Two checkpoints
// make the old files unneeded, and [Journal.Trim] removes them.

// trimmedShare is the divisor of a whole segment for the size up to which the open one is kept.
const trimmedShare = 64

// Trim removes the segments that wait for reuse, and ends the open one. The next write begins a new
// file, so no earlier record stays on the disk when the next two checkpoints are complete. The
// node log begins a new file, too.
//
// One goroutine at a time may call it, but not the replica's: it waits for the disk.
func (j *Journal) Trim(ctx context.Context) {
	j.trimmed.Store(true)
	j.removeSegments(ctx, j.takeUnneeded())
	if log := j.cfg.NodeLog; log != nil && ctx.Err() == nil {
		log.trim()
	}
}

func (j *Journal) removeSegments(ctx context.Context, numbers []uint64) {
	for _, number := range numbers {
		if ctx.Err() != nil {
			return // the next start finds the rest again
		}
		_ = j.files.remove(numbered(j.cfg.Dir, segmentPrefix, number)) // likewise
	}
}

// takeUnneeded returns the segments to remove. The writer must not wait for their removal, which
// can take much longer than the loss window.
func (j *Journal) takeUnneeded() []uint64 {
	j.writer.busy.Lock()
	defer j.writer.busy.Unlock()
	if j.ended.Load() {
		return nil
	}
	if m := j.writer.member; m != nil { // or old records would get into the next file
		m.writeLogged()
	}
	s := j.writer.segments
	if s.size > s.limit/trimmedShare {
		s.close()
	}
	s.retire()
	unneeded := s.spare
	s.spare = nil
	return unneeded
}

// CheckpointSizes returns the sizes of the checkpoints in a directory, the oldest first.
func CheckpointSizes(dir string) (sizes []int64) {
	numbers, _ := list(dir, checkpointPrefix) // a new replica has no directory
	for _, n := range numbers {
		if info, err := os.Stat(numbered(dir, checkpointPrefix, n)); err == nil {
			sizes = append(sizes, info.Size())
		}
	}
	return sizes
}
