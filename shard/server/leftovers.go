package server

import (
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/shard/backupage"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn/participant"
)

// Deletes, expiry and moves write little, so the growth of the journal makes no checkpoint due for
// them. Their leftovers would fill the disk, and each start would load them. So a node reviews the
// files of each replica, and writes early checkpoints until the files fit the data again. That
// takes two, because a journal keeps the one before the last. Steady writes cause none.

const (
	// reviewEvery is the time between two reviews.
	reviewEvery = 10 * time.Second
	// A shard has shrunk if its files hold a state that is larger than the present one by half, and
	// by leastShrunk. It still shrinks if it has lost its size divided by shrinkingShare since the
	// last review. Checkpoints wait for the end of that.
	leastShrunk    = 8 << 20
	shrinkingShare = 16
	// A shard is quiet if it has written less than quietBytes since the last review. Then its files
	// may take diskPerLive times its live bytes, diskPerRest times the rest of a checkpoint, and
	// emptyDisk more.
	quietBytes               = 256 << 10
	diskPerLive, diskPerRest = 8, 3
	emptyDisk                = 20 << 20
	// syncBytes is the least that the disk writes for a sync.
	syncBytes = 4 << 10
	// savedKeyBytes is about what a checkpoint adds to each key and its value.
	savedKeyBytes = 32
	// backupSkew is by how much the clock of a node may differ from those of the shards, which date
	// a backup.
	backupSkew = 10 * time.Second
)

// errOutdated ends a checkpoint whose rest would take longer than a new one.
var errOutdated = errors.New("much of the data in the checkpoint was deleted meanwhile")

// replicaSize is the size of a replica at one time.
type replicaSize struct {
	// live is what the keys and their newest values take in a checkpoint. whole is the size of a
	// checkpoint, which also has old versions and the history for watches.
	live, whole int64
	// written counts the bytes that the journal has written.
	written uint64
}

func sizeOf(state *participant.Reader, stats journal.Stats) replicaSize {
	return replicaSize{liveBytes(state), state.SnapshotBytes(), stats.Position + stats.Syncs*syncBytes}
}

// farBelow reports whether a checkpoint of this size would be much smaller than some bytes.
func (s replicaSize) farBelow(bytes int64) bool { return bytes > s.whole+s.whole/2+leastShrunk }

// diskAtRest returns what the files of a quiet shard of this size may take.
func (s replicaSize) diskAtRest() int64 {
	return diskPerLive*s.live + diskPerRest*(s.whole-s.live) + emptyDisk
}

func liveBytes(state *participant.Reader) int64 {
	s := state.Store().Stats()
	return s.Live + int64(s.Keys)*savedKeyBytes
}

// leftovers finds out when the files of a replica hold much data that is gone. Its load uses it,
// and then the goroutine that looks for checkpoints.
type leftovers struct {
	// older is the most live bytes between the two checkpoints, and newer the most since then.
	// begun is the most since the beginning of the last checkpoint, which may not be complete.
	older, newer, begun int64
	// now is the latest size, and reviewed the one at the last review.
	now, reviewed replicaSize
	reviewAt      time.Time // zero until the replica runs
	// awaitsBackup says that the last review has left the files to a backup.
	awaitsBackup bool
}

// note takes the size of a replica that runs.
func (l *leftovers) note(at time.Time, size replicaSize) {
	l.now, l.newer, l.begun = size, max(l.newer, size.live), max(l.begun, size.live)
	if l.reviewAt.IsZero() {
		l.reviewed, l.reviewAt = size, at.Add(reviewEvery)
	}
}

// beginCheckpoint notes that a checkpoint of the latest size begins.
func (l *leftovers) beginCheckpoint() { l.begun = l.now.live }

// checkpointed notes that it is complete.
func (l *leftovers) checkpointed() { l.older, l.newer = l.newer, l.begun }

// review reports whether an early checkpoint is due. disk returns the size of all files.
func (l *leftovers) review(at time.Time, disk func() int64) (due bool) {
	if l.reviewAt.IsZero() || at.Before(l.reviewAt) {
		return false
	}
	now, before := l.now, l.reviewed
	l.reviewed, l.reviewAt = now, at.Add(reviewEvery)
	shrunk := now.farBelow(max(l.older, l.newer))
	shrinking := now.live < before.live-before.live/shrinkingShare
	quiet := now.written-before.written < quietBytes
	return shrunk && !shrinking || quiet && disk() > now.diskAtRest()
}

// diskBytes returns the size of the files of a journal.
func diskBytes(dir string) int64 {
	sum := journal.SegmentBytes(dir)
	for _, size := range journal.CheckpointSizes(dir) {
		sum += size
	}
	return sum
}

// backupLacks reports whether a backup of a node may lack records before a checkpoint that was
// complete at some time. The next checkpoint removes those, and would leave a gap in the backup
// just before a mass delete.
func backupLacks(dataDir, journalDir string, checkpoint time.Time) bool {
	if checkpoint.IsZero() {
		return false
	}
	backups := backupage.Slowest(dataDir)
	for _, last := range backups {
		if last.Before(checkpoint.Add(backupSkew)) {
			return true
		}
	}
	_, reported := backups[backupage.Follow]
	return !reported && journal.Followed(journalDir) // it has not reported yet, or cannot
}

// prepareEarly reports whether a replica needs an early checkpoint now, and prepares its journal.
func (j *journals) prepareEarly(run context.Context, s *hosted) (due bool) {
	l, dir := &s.leftovers, JournalDir(j.cfg.DataDir, s.Shard)
	if !l.review(time.Now(), func() int64 { return diskBytes(dir) }) {
		return false
	}
	logged := l.awaitsBackup
	l.awaitsBackup = backupLacks(j.cfg.DataDir, dir, s.journal.Stats().Checkpoint.Time)
	if l.awaitsBackup {
		if !logged {
			j.cfg.Log.Info("deleted data stays on the disk until the next backup of this node has saved the journal", "shard", uint32(s.Shard))
		}
		return false
	}
	s.journal.Trim(run)
	return true
}
