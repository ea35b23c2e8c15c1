package backup

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/base/opendir"
	"github.com/anodekv/anode/paxos/wire"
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
	p := &twopc.Prepare{ID: id, LowWater: 1, Members: []twopc.Member{{Group: 0, Session: 1}, {Group: 1, Session: m.state.Applied()}}}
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
	w.shards[1].add(wire.KindSettle, twopc.SettleBody.Append(nil, &twopc.Settle{ID: vote.ID}), ignore)
	at := w.now
	return w.offersUntil(w.open(), at)
}

func beginsWithALastCommit(t *testing.T) string {
	w := newLastCommit(t)
	w.lateCheckpoint(1)
	w.end(true)
	if why := w.offersNothing(w.open(), "lacks the outcome"); why != "" {
		return why
	}
	w.shards[1].add(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{Sure: w.time}), ignore)
	at := w.now
	return w.offersUntil(w.open(), at)
}

// A vote that is rolled back gets no other outcome.
func beginsWithARolledBackVote(t *testing.T) string {
	w := newStepping(t, true)
	m, vote := w.shards[1], w.voteAlone()
	w.cutPower(m)
	w.checkpoint(m)
	rollback := &twopc.Rollback{Cuts: []txn.Timestamp{twopc.Never, vote.Time}}
	m.add(wire.KindRollback, twopc.RollbackBody.Append(nil, rollback), ignore)
	w.settle()
	at := w.now
	return w.offersUntil(w.open(), at)
}

// damageCheckpoint changes the checksum of the first checkpoint of shard 1 in the backup.
func (w *stepping) damageCheckpoint() (path string) {
	path = opendir.Glob(w.into, "a/shard-1/*/checkpoint-*")[0]
	data, err := os.ReadFile(path)
	if err != nil {
		w.t.Fatal(err)
	}
	data[len(data)-1]++
	if err := os.WriteFile(path, data, 0o600); err != nil {
		w.t.Fatal(err)
	}
	return path
}

func beginsWithDamage(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	w.open()
	path := w.damageCheckpoint()
	if _, err := Open(w.into); err == nil || !strings.Contains(err.Error(), path) {
		return fmt.Sprint("the only checkpoint is damaged, and Open says: ", err)
	}
	w.lateCheckpoint(1)
	at := w.now
	a := w.open()
	if err := a.refresh(); err != nil || len(a.Damaged) != 1 {
		return fmt.Sprint("a second look reports: ", errors.Join(append(a.Damaged, err)...))
	}
	return w.offersUntil(a, at)
}

// With an index, only the restore reads the whole checkpoint.
func isDamagedLater(t *testing.T) string {
	w := newStepping(t, true)
	w.lateCheckpoint(1)
	a := w.open()
	return w.offersNothing(a, w.damageCheckpoint())
}
