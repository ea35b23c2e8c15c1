package backup

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

func ignore(participant.Result) {}

// cutPower lets a shard begin its next generation with what is in its journal.
func (w *world) cutPower(m *member) {
	m.state = participant.New(participant.Config{Shard: m.state.Shard(), Map: w.node.Topology.Map})
	for _, e := range m.entries {
		m.state.Apply(m.state.Applied()+1, e.proposed, e.commands, nil)
	}
	next := wire.Generation(1)
	m.session = next.Base() + 1
	m.state.RestoreCopy(m.session, nil)
	m.lags, m.view = false, next.Epoch().First()
	enter := &paxos.Enter{View: m.view, From: m.session, Begins: paxos.Replaced}
	w.append(m, &paxos.JournalRecords{Enter: enter, Chosen: m.session})
}

// powerCut is what the backup of two shards has. They lose power when the second one has not
// written a transaction over both to its disk. So the first one rolls it back, with a later write.
type powerCut struct {
	name string
	// late: the first shard writes its checkpoint after the rollback, and not before.
	late bool
	// ended: the backup of the first shard ends before the rollback.
	ended bool
	// restored is how many of the times can be restored: two before the transaction, its own, two
	// before the rollback, and one after it.
	restored int
}

var powerCuts = []powerCut{
	{name: "checkpoint before the rollback", restored: 6},
	{name: "checkpoint after the rollback", late: true, restored: 3},
	{name: "backup without the rollback", ended: true, restored: 1},
}

// restore makes dumps, and says which time has another state than it should.
func (p *powerCut) restore(t *testing.T) string {
	w := newWorld(t, 3, 2)
	for range 300 {
		w.step()
	}
	began := w.now
	w.settle()
	kept := len(w.truth)
	split := w.split()
	w.truth, w.open = w.truth[:kept], nil
	into, early := t.TempDir(), filepath.Join(t.TempDir(), "shard-0")
	ofFirst := filepath.Join(into, "a", "shard-0")
	w.backUp(into)

	w.now += txn.Timestamp(wire.Second)
	for i, cut := range []txn.Timestamp{split, twopc.Never} {
		m, late := w.shards[i], p.late && i == 0
		w.cutPower(m)
		if !late {
			w.checkpoint(m)
		}
		if p.ended && i == 0 {
			w.backUp(into)
			copyTree(t, ofFirst, early)
		}
		w.log(m) // a new leader begins with an empty entry
		rollback := &twopc.Rollback{Cuts: []txn.Timestamp{twopc.Never, cut}}
		m.add(wire.KindRollback, twopc.RollbackBody.Append(nil, rollback), ignore)
		w.log(m)
		if late {
			w.checkpoint(m)
		}
	}
	served := w.now
	for range 100 {
		w.step()
	}
	w.settle()
	w.backUp(into)
	if p.ended {
		if err := os.RemoveAll(ofFirst); err != nil {
			t.Fatal(err)
		}
		copyTree(t, early, ofFirst)
	}
	return p.compare(t, w, into, []txn.Timestamp{
		began, split - 1, split, split + 1, (split + served) / 2, (served + w.now) / 2,
	})
}

// split commits a transaction of which the disk of the second shard has nothing, and then a write
// at the first shard. It returns the time of the transaction.
func (w *world) split() txn.Timestamp {
	first, second := w.shards[0], w.shards[1]
	second.lags = true
	w.prepare(0, 1)
	w.log(first)
	w.log(second)
	w.log(first) // the commit
	split := w.truth[len(w.truth)-1].time
	w.seq++
	late := &txn.Submit{ID: txn.ID{Client: 7, Seq: w.seq}, Session: first.session,
		LowWater: w.lowWater()}
	late.Work.Writes = []txn.Write{{Key: w.key(0), Value: []byte("late")}}
	first.add(wire.KindSubmit, txn.SubmitBody.Append(nil, late), ignore)
	w.log(first)
	w.log(first) // from here on, the write is known to be chosen
	w.sync()
	return split
}

func (p *powerCut) compare(t *testing.T, w *world, dir string, times []txn.Timestamp) string {
	a, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	path, restored := w.dumpPath(), 0
	for _, at := range times {
		_, err := dumpTo(a, time.Unix(0, int64(at)), path)
		if a.Times().has(at) != (err == nil) {
			return fmt.Sprintf("%s has %v, and at %s: %v", p.name, a.Times(), formatTime(at), err)
		}
		if err != nil {
			continue
		}
		restored++
		if got, want := read(t, path), w.at(at); !maps.Equal(got, want) {
			return fmt.Sprintf("%s, at %s: %s", p.name, formatTime(at), difference(got, want))
		}
	}
	if restored != p.restored {
		return fmt.Sprintf("%s: %d times can be restored, want %d", p.name, restored, p.restored)
	}
	return ""
}

// A transaction that was rolled back after a power loss is in no dump, also not in one of a time
// between the power loss and the rollback.
func TestNoDumpHasWhatWasRolledBack(t *testing.T) {
	for _, p := range powerCuts {
		if why := p.restore(t); why != "" {
			t.Error(why)
		}
	}
}
