package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// lateCheckpoint writes a checkpoint in a new segment. A first backup then lacks the log up to now.
func (w *world) lateCheckpoint(id int) {
	for range 8 {
		w.log(w.shards[id])
		w.sync() // each takes a block
	}
	w.checkpoint(w.shards[id])
}

// voteAlone prepares a transaction of a client that dies at once, at shard 1.
func (w *world) voteAlone() twopc.Vote {
	m, id := w.shards[1], txn.ID{Client: 8, Seq: 1}
	m.add(wire.KindOpenSession, wire.AppendValue(nil, &txn.OpenSession{Client: id.Client, First: 1}), ignore)
	w.log(m)
	p := &twopc.Prepare{ID: id, LowWater: 1, Members: []twopc.Member{{Shard: 0, Session: 1}, {Shard: 1, Session: m.state.Applied()}}}
	p.Work.Writes = []txn.Write{{Key: w.key(1), Value: []byte("v")}}
	m.add(wire.KindPrepare, twopc.PrepareBody.Append(nil, p), ignore)
	w.log(m)
	if len(m.state.Prepared()) != 1 {
		w.t.Fatal("the vote is no yes")
	}
	return twopc.Vote{ID: id, Time: m.state.Clock()}
}

// offersNothing checks that a backup offers no time, and that its restore names the cause.
func (w *world) offersNothing(a *Archive, cause string) string {
	_, err := dumpTo(a, time.Time{}, w.dumpPath())
	if len(a.Times()) > 0 || err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "--at") {
		return fmt.Sprintf("the backup has %v, and its restore says: %v", a.Times(), err)
	}
	return ""
}

// offersUntil checks that a backup offers a time, and restores the ends of all its periods.
func (w *world) offersUntil(a *Archive, at txn.Timestamp) string {
	if !a.Times().has(at) {
		return fmt.Sprintf("the backup has %v, and not %s", a.Times(), formatTime(at))
	}
	for _, p := range a.Times() {
		for _, end := range []time.Time{p.From, p.To} {
			if _, err := dumpTo(a, end, w.dumpPath()); err != nil {
				return err.Error()
			}
		}
	}
	return ""
}

func beginsWithAVote(t *testing.T) string {
	w := newStepping(t, true)
	vote := w.voteAlone()
	w.lateCheckpoint(1)
	if why := w.offersNothing(w.open(), "lacks the outcome"); why != "" {
		return why
	}
	w.saveIndex()
	if why := w.offersNothing(w.open(), "lacks the outcome"); why != "" {
		return "with an index, " + why
	}
	w.shards[1].add(wire.KindSettle, twopc.SettleBody.Append(nil, &twopc.Settle{ID: vote.ID}), ignore)
	at := w.now
	return w.offersUntil(w.open(), at)
}

func hasAnOldIndex(t *testing.T) string {
	w := newStepping(t, true)
	w.voteAlone()
	w.lateCheckpoint(1)
	w.open()
	w.saveIndex()
	dir := opendir.Glob(w.into, "a/shard-1/*")[0]
	old := readIndex(dir)
	old.Runs[0].Votes, old.Runs[0].Inherited = votes{}, false
	if err := old.write(dir); err != nil {
		t.Fatal(err)
	}
	a := w.open()
	if len(a.Times()) > 0 {
		return fmt.Sprint("before a replay, the backup has ", a.Times())
	}
	return w.offersNothing(a, "lacks the outcome")
}

// The command warns if a restore ends before [Archive.End].
func staysUndecidedForAnHour(t *testing.T) string {
	w := newStepping(t, true)
	w.work(1)
	w.voteAlone()
	w.now += hour
	a := w.open()
	restored, err := dumpTo(a, time.Time{}, w.dumpPath())
	if lost := a.End().Sub(time.Unix(0, restored.Time)); err != nil || lost < time.Hour {
		return fmt.Sprintf("the restore seems to lack %v, and says: %v", lost, err)
	}
	return ""
}

func beginsWithALastCommit(t *testing.T) string {
	w := newLastCommit(t)
	w.lateCheckpoint(1)
	w.end(true)
	if why := w.offersNothing(w.open(), "lacks the outcome"); why != "" {
		return why
	}
	w.shards[1].add(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{Durable: w.time}), ignore)
	at := w.now
	return w.offersUntil(w.open(), at)
}

// rollBack cuts the power of shard 1, which writes a checkpoint before it rolls back.
func (w *world) rollBack(cut txn.Timestamp) {
	m := w.shards[1]
	w.cutPower(m)
	w.checkpoint(m)
	rollback := &twopc.Rollback{Cuts: []txn.Timestamp{twopc.Never, cut}}
	m.add(wire.KindRollback, twopc.RollbackBody.Append(nil, rollback), ignore)
	w.settle()
}

// A vote that is rolled back gets no other outcome.
func beginsWithARolledBackVote(t *testing.T) string {
	w := newStepping(t, true)
	w.rollBack(w.voteAlone().Time)
	at := w.now
	return w.offersUntil(w.open(), at)
}

// A last commit needs its proof even then.
func beginsWithARolledBackCommit(t *testing.T) string {
	w := newLastCommit(t)
	w.end(false)
	w.rollBack(w.time - second/2)
	if a := w.open(); a.Times().has(w.time) {
		return fmt.Sprint("the backup has ", a.Times())
	}
	w.shards[1].add(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{Durable: w.time}), ignore)
	return w.offersUntil(w.open(), w.time)
}
