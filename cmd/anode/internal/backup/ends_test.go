package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/twopc"
)

// restoresTheEnd checks that a restore needs no time.
func (w *stepping) restoresTheEnd() string {
	if _, err := w.restoreEnd(); err != nil {
		return err.Error()
	}
	return ""
}

// refusesTheEnd checks that a restore without a time fails, and names a cause.
func (w *stepping) refusesTheEnd(cause string) string {
	if _, err := w.restoreEnd(); !strings.Contains(fmt.Sprint(err), cause) {
		return fmt.Sprint("a restore without a time says: ", err)
	}
	return ""
}

func hasAnOldDamagedCopy(t *testing.T) string {
	w := newTwoCopies(t, hour, 0)
	w.remove(opendir.Glob(w.into, "b/shard-1/*/checkpoint-*")...)
	w.outrunShard1()
	return w.restoresTheEnd()
}

// outrunShard1 lets shard 0 go on, so that the backup ends where shard 1 does.
func (w *stepping) outrunShard1() {
	for range 2 {
		w.shards[0].add(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{}), ignore)
		w.log(w.shards[0])
	}
	w.sync()
	w.backUp(w.into)
}

func hasAnOldCopyFromTheFuture(t *testing.T) string {
	w := newTwoCopies(t, hour, 2*hour)
	return w.refusesTheEnd(w.emptyCheckpoint())
}

// The copy gets the log first, and the index a minute later.
func isCopiedWhileItRuns(t *testing.T) string {
	w := newTwoCopies(t, 60*second, 0)
	copied := opendir.Glob(w.into, "b/shard-1/*")[0]
	if err := os.Rename(filepath.Join(w.dir, indexFile), filepath.Join(copied, indexFile)); err != nil {
		t.Fatal(err)
	}
	w.remove(filepath.Join(w.into, "a"))
	a, err := w.restoreEnd()
	if err != nil {
		return err.Error()
	}
	if !strings.Contains(fmt.Sprint(a.Damaged), copied) {
		return fmt.Sprint("the warnings are ", a.Damaged)
	}
	return ""
}

// A shard that waits for its rollback has taken no writes, so the earlier time lacks nothing.
func endsBeforeTheRollback(t *testing.T) string {
	w := newTwoCopies(t, hour, 0)
	w.now += hour
	w.cutPower(w.shards[1])
	w.checkpoint(w.shards[1])
	w.log(w.shards[1])
	w.outrunShard1()
	return w.restoresTheEnd()
}

// Shard 1 gets over its damage with a checkpoint, but the backup of shard 0 has ended by then.
func endsInAGap(t *testing.T) string {
	w := newTwoCopies(t, hour, 0)
	damaged := w.newest()
	w.now += hour
	w.put(1)
	w.nextSegment()
	w.checkpoint(w.shards[1])
	w.saveIndex()
	w.change(damaged, flipAt(block))
	a, err := w.restoreEnd()
	if !strings.Contains(fmt.Sprint(err), w.dir) {
		return fmt.Sprint("a restore without a time says: ", err)
	}
	return w.offersUntil(a, w.old)
}

// Shard 1 reuses its log between two backups, while shard 0 is idle.
func endsWhereAGapBegins(t *testing.T) string {
	w := newStepping(t, true)
	w.open()
	w.outrunShard1()
	w.now += hour
	for range 4 {
		w.put(1)
		w.lateCheckpoint(1)
	}
	w.backUp(w.into)
	return w.restoresTheEnd()
}

func endsBeforeTheSecondCheckpoint(t *testing.T) string {
	w := newTwoCopies(t, hour, 0)
	first := w.emptyCheckpoint()
	w.now += hour
	w.put(1)
	w.checkpoint(w.shards[1])
	w.backUp(w.into)
	return w.refusesTheEnd(first)
}

// The backup of b ends an hour before that of a begins. Either shard can have written last.
func isDamagedBesideAGap(t *testing.T) (why string) {
	for id := range 2 {
		w := newStepping(t, true)
		w.open()
		if err := os.Rename(filepath.Join(w.into, "a"), filepath.Join(w.into, "b")); err != nil {
			t.Fatal(err)
		}
		w.now += hour
		w.work(1)
		w.lateCheckpoint(0)
		w.lateCheckpoint(1)
		w.open()
		dir := filepath.Join(w.into, "a", fmt.Sprint("shard-", id))
		w.remove(opendir.Glob(dir, "*/checkpoint-*")...)
		why += w.refusesTheEnd(dir)
	}
	return why
}

// The cluster does not answer the last backups, so they end without a timestamp.
func failsAndIsDamaged(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	w.settle()
	w.backUp(w.into)
	copyTree(t, filepath.Join(w.into, "a"), filepath.Join(w.into, "b"))
	w.now += 2 * second
	w.settle()
	w.saveIndex()
	w.flipCheckpoint()
	return w.restoresTheEnd()
}

func isDamagedInTheLastMoment(t *testing.T) string {
	w := newTwoCopies(t, 2*second, 0)
	w.remove(filepath.Join(w.into, "b"))
	w.change(w.newest(), flipAt(block))
	return w.refusesTheEnd(w.dir)
}

// withoutLastCheckpoint makes a backup that lacks the last checkpoint of shard 1.
func (w *stepping) withoutLastCheckpoint() {
	w.open()
	w.remove(slices.Max(opendir.Glob(w.into, "a/shard-1/*/checkpoint-*")))
}

func awaitsACheckpoint(t *testing.T) string {
	w := newRoomy(t)
	w.leaveAGap()
	w.withoutLastCheckpoint()
	return w.restoresTheEnd()
}

func losesItsLastCheckpoint(t *testing.T) string {
	w := newRoomy(t)
	w.leaveAGap()
	w.now += hour
	w.withoutLastCheckpoint()
	return w.refusesTheEnd("its checkpoint after")
}

// A copy has made the directories of a node, and was interrupted. The hint must work.
func losesAllJournals(t *testing.T) string {
	w := newTwoCopies(t, hour, 0)
	w.remove(opendir.Glob(w.into, "a/*/*/*")...)
	if why := w.refusesTheEnd("move it out"); why != "" {
		return why
	}
	w.remove(opendir.Glob(w.into, "a/*/*")...)
	return w.restoresTheEnd()
}
