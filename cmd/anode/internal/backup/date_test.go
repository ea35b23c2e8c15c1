package backup

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	second = txn.Timestamp(wire.Second)
	hour   = 3600 * second
)

// stepping is a world whose clocks are set. Each of its writes has a key of its own.
type stepping struct {
	*world
	into string
	// logs: the leaders log the steps, as they do at the newest feature level.
	logs bool
	// written has the real time of each write.
	written map[string]txn.Timestamp
}

func newStepping(t testing.TB, logs bool) *stepping {
	w := &stepping{world: newWorld(t, 3, 2), into: t.TempDir(), logs: logs, written: map[string]txn.Timestamp{}}
	w.set(0, 0, 1)
	return w
}

// set sets how wrong the clocks of some shards are.
func (w *stepping) set(by txn.Timestamp, shards ...int) {
	for _, id := range shards {
		m := w.shards[id]
		changed := max(by-m.skew, m.skew-by) > second
		if m.skew = by; w.logs && changed {
			op := m.state.Applied() + 1
			body := wire.AppendValue(nil, &paxos.Batch{Proposed: int64(w.now + by), Stepped: true, Shift: int64(by)})
			w.append(m, &paxos.JournalRecords{Entries: []paxos.Entry{{Op: op, Body: body}}, Chosen: op - 1})
			m.state.Step(w.now+by, by)
			m.state.Apply(op, w.now+by, nil, nil)
		}
	}
}

// put writes a new key at a shard.
func (w *stepping) put(id int) {
	m, key := w.shards[id], ""
	for key == "" || int(w.node.Topology.Map.Of([]byte(key))) != id {
		w.seq++
		key = fmt.Sprint("k", w.seq)
	}
	s := &txn.Submit{ID: txn.ID{Client: 7, Seq: w.seq}, Session: m.session, LowWater: w.seq, Work: txn.Work{Writes: []txn.Write{{Key: []byte(key)}}}}
	m.add(wire.KindSubmit, txn.SubmitBody.Append(nil, s), ignore)
	w.log(m)
	w.written[key] = w.now
}

// moment commits an empty transaction at both shards, as a backup does.
func (w *stepping) moment() {
	w.seq++
	p := &twopc.Prepare{ID: txn.ID{Client: 7, Seq: w.seq}, LowWater: w.seq,
		Members: []twopc.Member{{Shard: 0, Session: w.shards[0].session}, {Shard: 1, Session: w.shards[1].session}}}
	settle := &twopc.Settle{ID: p.ID, Commit: true}
	for _, m := range w.shards {
		m.add(wire.KindPrepare, twopc.PrepareBody.Append(nil, p), ignore)
		w.log(m)
		settle.Time = max(settle.Time, m.state.Clock())
	}
	for _, m := range w.shards {
		m.add(wire.KindSettle, twopc.SettleBody.Append(nil, settle), ignore)
		w.log(m)
	}
}

// work writes to both shards every three seconds, while a backup follows.
func (w *stepping) work(rounds int) {
	for range rounds {
		w.put(0)
		w.put(1)
		w.now += 3 * second / 2
		w.moment()
		w.now += 3 * second / 2
	}
}

func (w *stepping) open() *Archive {
	w.moment()
	w.settle()
	w.backUp(w.into)
	a, err := Open(w.into)
	if err != nil {
		w.t.Fatal(err)
	}
	return a
}

// compare returns how a dump of a real time differs from what was written by then.
func (w *stepping) compare(a *Archive, at txn.Timestamp) (string, error) {
	path, asked := w.dumpPath(), timeOf(at)
	if at == twopc.Never {
		asked = time.Time{}
	}
	if _, err := dumpTo(a, asked, path); err != nil {
		return "", err
	}
	want := map[string]string{}
	for key, t := range w.written {
		if t <= at {
			want[key] = " until 0"
		}
	}
	if got := read(w.t, path); !maps.Equal(got, want) {
		return fmt.Sprintf("at %s: %d keys, want %d", formatTime(at), len(got), len(want)), nil
	}
	return "", nil
}

// acrossAStep restores times before, during and after wrong clocks. Only those during them may be
// refused. It returns what went wrong.
func acrossAStep(t testing.TB, logs bool, by txn.Timestamp, shards ...int) string {
	w := newStepping(t, logs)
	var times []txn.Timestamp
	for _, wrong := range []txn.Timestamp{0, by, 0} {
		w.set(wrong, shards...)
		w.work(2)
		times = append(times, w.now-second)
		w.sync()
		w.backUp(w.into)
		w.checkpoint(w.shards[0])
		w.work(2)
	}
	a := w.open()
	for i, at := range append(times, twopc.Never) {
		why, err := w.compare(a, at)
		if err != nil && (i != 1 || !strings.Contains(err.Error(), "clocks")) {
			why = err.Error()
		}
		if why != "" {
			return fmt.Sprintf("time %d: %s", i, why)
		}
	}
	if _, err := w.compare(a, w.now+10*second); err == nil {
		return "a time after the end is restored"
	}
	return ""
}

func TestTimesOfDayAcrossAStep(t *testing.T) {
	for _, logs := range []bool{false, true} {
		if why := acrossAStep(t, logs, hour/6, 0, 1); why != "" {
			t.Errorf("steps logged: %v, both shards: %s", logs, why)
		}
		if why := acrossAStep(t, logs, 20_000*hour, 1); why != "" {
			t.Errorf("steps logged: %v, one shard: %s", logs, why)
		}
	}
	if why := acrossAStep(t, true, -hour, 0, 1); why != "" {
		t.Errorf("clocks behind: %s", why)
	}
}

// outOfOrder asks for a time at which a write has a later commit time than one after it.
func outOfOrder(t testing.TB) string {
	w := newStepping(t, true)
	w.set(hour, 0)
	w.put(0)
	w.set(0, 0)
	w.now += 5 * second
	w.put(0)
	at := w.now + 5*second
	w.now += 10 * second
	w.put(1)
	why, err := w.compare(w.open(), at)
	if err == nil || !strings.Contains(err.Error(), "clocks") {
		return fmt.Sprintf("no refusal that names the clocks: %v, %s", err, why)
	}
	return ""
}

func TestATimeWithoutACommitTimeIsRefused(t *testing.T) {
	if why := outOfOrder(t); why != "" {
		t.Error(why)
	}
}

// A transaction that fails does not move the clock to the time that its client has seen.
func TestTheEndIsNotAfterTheClock(t *testing.T) {
	w := newStepping(t, true)
	w.work(1)
	for _, m := range w.shards {
		s := &txn.Submit{ID: txn.ID{Client: 8, Seq: 1}, Session: 1, After: w.now + second/2}
		m.add(wire.KindSubmit, txn.SubmitBody.Append(nil, s), ignore)
	}
	if why, err := w.compare(w.open(), twopc.Never); why != "" || err != nil {
		t.Error(why, err)
	}
}

func TestOldPartsGoWhileTheClockIsAhead(t *testing.T) {
	w := newStepping(t, true)
	w.set(1_000_000*hour, 0, 1)
	w.work(1)
	w.set(0, 0, 1)
	var times []txn.Timestamp
	for range 4 {
		w.work(1)
		w.checkpoint(w.shards[0])
		w.work(1)
		w.sync()
		w.backUp(w.into)
		times = append(times, w.now-second)
	}
	w.open()
	b, err := Begin(&w.node, w.into)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if err := b.Update(context.Background()); err != nil {
		t.Fatal(err)
	}
	if err := drop(b, times[2]); err != nil {
		t.Fatal(err)
	}
	dirs, _ := filepath.Glob(filepath.Join(w.into, "a", "shard-0", "journal-*"))
	if h, err := journal.OpenHistory(dirs[0]); err != nil || len(h.Checkpoints) != 2 {
		t.Fatalf("%+v, %v", h, err)
	}
	a, err := Open(w.into)
	if err != nil {
		t.Fatal(err)
	}
	if why, err := w.compare(a, times[2]); why != "" || err != nil {
		t.Error(why, err)
	}
}

// The nodes are down, so no timestamp takes the clock of the second shard to that of the first.
func TestABackupSaysThatItLacksWritesOfAShardAhead(t *testing.T) {
	w := newStepping(t, true)
	w.set(hour, 0)
	w.put(0)
	w.set(0, 0)
	for range 3 {
		w.now += 60 * second
		w.put(0)
		w.put(1)
	}
	w.settle()
	w.backUp(w.into)
	a, err := Open(w.into)
	if err != nil {
		t.Fatal(err)
	}
	if end := a.Times().Last().To; a.Lacks(end) == nil {
		t.Error("the writes of the first shard are missing without a word")
	}
	w.moment()
	w.put(0) // of the last moment, which any backup may lack
	w.settle()
	w.backUp(w.into)
	if a, err = Open(w.into); err != nil {
		t.Fatal(err)
	}
	if end := a.Times().Last().To; a.Lacks(end) != nil {
		t.Error(a.Lacks(end))
	}
}
