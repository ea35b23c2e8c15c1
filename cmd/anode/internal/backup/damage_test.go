package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// flipCheckpoint damages the last checkpoint of shard 1 in the backup of node a, or repairs it.
func (w *stepping) flipCheckpoint() (path string) {
	path = slices.Max(opendir.Glob(w.into, "a/shard-1/*/checkpoint-*"))
	w.change(path, func(b []byte) []byte { return flipAt(len(b) - 1)(b) })
	return path
}

// emptyCheckpoint removes the content of the same file.
func (w *stepping) emptyCheckpoint() (path string) {
	path = w.flipCheckpoint()
	if err := os.Truncate(path, 0); err != nil {
		w.t.Fatal(err)
	}
	return path
}

// saveIndex returns the second report of a backup. The first one saves the indexes.
func (w *stepping) saveIndex() *Report {
	b, err := Begin(&w.node, w.into)
	if err != nil {
		w.t.Fatal(err)
	}
	defer b.Close()
	if err := b.Update(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	report(w.t, b)
	return report(w.t, b)
}

func beginsWithDamage(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	w.open()
	path := w.flipCheckpoint()
	if r := w.saveIndex(); len(r.Times) > 0 || len(r.Damaged) != 1 || !strings.Contains(fmt.Sprint(r.CutOff), path) {
		return fmt.Sprintf("the backup reports %v, and as damaged %v", r.Times, r.Damaged)
	}
	w.lateCheckpoint(1)
	at := w.now
	a := w.open()
	if err := w.saveIndex().CutOff; err != nil {
		return fmt.Sprint("after the next checkpoint: ", err)
	}
	return w.offersUntil(a, at)
}

func beginsWithDamageAndAVote(t *testing.T) string {
	w := newStepping(t, true)
	w.voteAlone()
	w.lateCheckpoint(1)
	w.open()
	w.flipCheckpoint()
	w.lateCheckpoint(1)
	return w.offersNothing(w.open(), "lacks the outcome")
}

func beginsWithoutAHead(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	w.open()
	path := w.emptyCheckpoint()
	if err := w.saveIndex().CutOff; !strings.Contains(fmt.Sprint(err), path) {
		return fmt.Sprint("the backup reports as the cause: ", err)
	}
	return ""
}

func isRepaired(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	at := w.now
	w.open()
	w.flipCheckpoint()
	w.saveIndex()
	w.flipCheckpoint()
	return w.offersUntil(w.open(), at)
}

// With an index, only the restore reads the whole checkpoint.
func isDamagedLater(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	w.open()
	w.saveIndex()
	path := w.flipCheckpoint()
	return w.offersNothing(w.open(), path)
}

// needsATime damages the last checkpoint. An earlier time must then be restored only on request.
func (w *stepping) needsATime(earlier txn.Timestamp, damage func() (path string)) string {
	w.open()
	path := damage()
	a := w.open()
	if _, err := dumpTo(a, time.Time{}, w.dumpPath()); err == nil || !strings.Contains(err.Error(), path) {
		return fmt.Sprint("a restore without a time says: ", err)
	}
	return w.offersUntil(a, earlier)
}

// leaveAGap lets shard 1 go on with a checkpoint, and returns a time before the gap.
func (w *stepping) leaveAGap() txn.Timestamp {
	w.work(1)
	at := w.now
	w.open()
	w.now += second
	m := w.shards[1]
	w.cutPower(m)
	m.add(wire.KindRollback, twopc.RollbackBody.Append(nil, &twopc.Rollback{Cuts: []txn.Timestamp{twopc.Never}}), ignore)
	w.log(m)
	w.checkpoint(m)
	return at
}

func isDamagedAfterAGap(t *testing.T) string {
	w := newStepping(t, true)
	return w.needsATime(w.leaveAGap(), w.flipCheckpoint)
}

func isEmptyAfterAGap(t *testing.T) string {
	w := newStepping(t, true)
	return w.needsATime(w.leaveAGap(), w.emptyCheckpoint)
}

func isDamagedBesideAnOldBackup(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	at := w.now
	w.open()
	copyTree(t, filepath.Join(w.into, "a"), filepath.Join(w.into, "b"))
	w.now += hour
	return w.needsATime(at, w.flipCheckpoint)
}

// followDamaged returns an open backup that has seen that its first checkpoint is damaged.
func (w *stepping) followDamaged() (b *Backup, path string) {
	w.lateCheckpoint(1)
	w.open()
	path = w.flipCheckpoint()
	b, err := Begin(&w.node, w.into)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(b.Close)
	report(w.t, b)
	return b, path
}

func isTriedAgain(t *testing.T) string {
	w := newStepping(t, true)
	b, _ := w.followDamaged()
	w.flipCheckpoint()
	if len(report(t, b).Times) > 0 {
		return "each report reads the checkpoint"
	}
	b.archive.replicas[1][0].tried = time.Now().Add(-reloadEvery)
	if r := report(t, b); len(r.Times) == 0 || len(r.Damaged) > 0 {
		return fmt.Sprintf("the backup reports %v, and as damaged %v", r.Times, r.Damaged)
	}
	return ""
}

// With --keep, a damaged checkpoint goes when the next one is there.
func isDamagedAndDropped(t *testing.T) string {
	w := newStepping(t, true)
	b, path := w.followDamaged()
	kept := func() bool {
		if err := errors.Join(b.Update(t.Context()), drop(b, w.now)); err != nil {
			t.Fatal(err)
		}
		_, err := os.Stat(path)
		return err == nil
	}
	if !kept() {
		return "the only checkpoint is deleted"
	}
	w.lateCheckpoint(1)
	at := w.now
	w.moment()
	w.settle()
	if kept() || len(report(t, b).Damaged) > 0 {
		return "the damage outlasts the next checkpoint"
	}
	return w.offersUntil(b.archive, at)
}
