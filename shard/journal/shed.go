package journal

import "context"

// On a disk that is short of space, a journal keeps only what a start needs: the newest checkpoint,
// and the segments since. One goroutine at a time may call these methods, but not the replica's:
// they wait for the disk. It must be the one that writes the checkpoints.

// Shed removes the older checkpoint, the segments before the newest one, and those that wait for
// reuse. It reports whether there was anything to remove.
func (j *Journal) Shed(ctx context.Context) bool {
	if j.ended.Load() || !j.Repaired() {
		return false
	}
	older := len(j.kept) > 1
	if older {
		_ = j.files.remove(numbered(j.cfg.Dir, checkpointPrefix, j.kept[0])) // the next start finds it again
		j.kept = j.kept[1:]
	}
	j.writer.busy.Lock()
	s := j.writer.segments
	s.needed.Store(max(s.needed.Load(), j.covered.Load()))
	s.retire()
	unneeded := s.spare
	s.spare = nil
	j.writer.busy.Unlock()
	j.removeSegments(ctx, unneeded)
	return older || len(unneeded) > 0
}

// EndSegment lets the next write begin a new file, which grows in small steps. So [Journal.Shed]
// can remove all present files after the next checkpoint.
func (j *Journal) EndSegment() {
	j.writer.busy.Lock()
	defer j.writer.busy.Unlock()
	if s := j.writer.segments; !j.ended.Load() {
		s.close()
		s.step = firstStep
	}
}
