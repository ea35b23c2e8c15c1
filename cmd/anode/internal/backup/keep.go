package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Drop removes the files of this node that are not needed to restore a time, or later ones. It
// spares the last time that the directory can restore, and everything if there is none. held says
// that files stay for this reason alone.
func (b *Backup) Drop(before time.Time) (held bool, err error) {
	report, err := b.Report()
	if err != nil {
		return false, err
	}
	limit := dropLimit{txn.Timestamp(before.UnixNano()), txn.Timestamp(time.Now().UnixNano())}
	last := report.Times.end()
	for _, r := range slices.Concat(b.archive.replicas...) {
		if r.node != b.dir {
			continue
		}
		if limit.passed(r.end, r.wall) && !slices.Contains(report.journals, r.dir) {
			if r.end < last {
				err = errors.Join(err, os.RemoveAll(r.dir))
				_ = os.Remove(filepath.Dir(r.dir)) // only if it is empty: then it would mean "elsewhere"
				continue
			}
			held = true
		}
		for i := len(r.starts) - 1; i >= 0; i-- {
			switch s := &r.starts[i]; {
			case !r.hasBefore(s) || !limit.passedStart(r, s):
				continue
			case s.clocks.clock > last:
				held = true
				continue
			default:
				err = errors.Join(err, b.dropBefore(r, s.checkpoint))
			}
			break
		}
	}
	return held, err
}

// hasBefore reports whether there are files that only earlier starts need.
func (r *replica) hasBefore(s *start) bool {
	segments := 0
	for position := range r.Sizes {
		if position <= s.checkpoint {
			segments++
		}
	}
	return segments > 1 || len(r.Checkpoints) > 0 && r.Checkpoints[0] < s.checkpoint
}

// dropLimit is the time before which files may go. Commit times that are still in the future say
// nothing about the age, so the times of day of the entries decide there.
type dropLimit struct{ before, now txn.Timestamp }

func (l dropLimit) passed(clock, wall txn.Timestamp) bool {
	return clock <= l.before || clock > l.now && 0 < wall && wall <= l.before
}

func (l dropLimit) passedStart(r *replica, s *start) bool {
	var wall txn.Timestamp
	if s.clocks.clock > l.now {
		wall = wallAfter(r.History, s.checkpoint)
	}
	return l.passed(s.clocks.clock, wall)
}

// dropBefore removes what a checkpoint replaces, if its checksum is right.
func (b *Backup) dropBefore(r *replica, checkpoint uint64) error {
	if err := r.Replay(checkpoint, &verifier{}, func() bool { return true }); err != nil {
		return fmt.Errorf("old parts stay until there is a later checkpoint: %w", err)
	}
	b.mu.Lock() // an update would add the segments again
	defer b.mu.Unlock()
	return r.Drop(checkpoint)
}

// verifier is a [journal.Loader] that loads nothing.
type verifier struct{ span }

// Load does nothing.
func (*verifier) Load(wire.Op, io.Reader) error { return nil }
