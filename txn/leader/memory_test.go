package leader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Old versions give way long before their retention ends.
func TestADeleteMakesRoom(t *testing.T) {
	for _, free := range []int64{0, 5 << 19} {
		o := newOne(t)
		o.want(o.status(wire.KindSubmit, submit(1, large("k"))), txn.StatusCommitted, "put")
		o.SetMemory(o.s.Memory()+free, "n2")
		o.want(o.status(wire.KindSubmit, submit(2, deletes("k"))), txn.StatusCommitted, "delete")
		if free > 0 {
			if _, n := o.garbage.excess(o.now); n > 0 {
				t.Error("old versions go although there is room")
			}
			o.send(wire.KindSubmit, submit(3, join(join(large("a"), large("b")), large("c"))))
		}
		if _, n := o.garbage.excess(o.now); n == 0 {
			t.Errorf("with %d bytes free, the deleted value stays", free)
		}
	}
}

// At the memory limit only new values are refused. Deletes, outcomes and new sessions are accepted.
func TestOnlyValuesNeedMemory(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, writes("p"))), txn.StatusYes, "prepare")
	o.want(o.status(wire.KindPrepare, prepare(2, writes("q"))), txn.StatusYes, "prepare")
	o.want(o.status(wire.KindSubmit, submit(3, large("k"))), txn.StatusCommitted, "put")
	o.SetMemory(o.s.Memory(), "n2")
	for name, body := range map[string][]byte{"submit": submit(4, writes("a")), "submit that deletes nothing": submit(4, join(deletes("absent"), writes("a")))} {
		o.replies = nil
		o.send(wire.KindSubmit, body)
		if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOutOfMemory || !strings.Contains(f.Detail, "n2") {
			t.Errorf("%s: %+v", name, f)
		}
	}
	o.replies = nil
	o.send(wire.KindPrepare, prepare(4, writes("a")))
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOutOfMemory {
		t.Errorf("prepare: %+v", f)
	}
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusCommitted, "a commit")
	o.want(o.status(wire.KindResolve, enc(&twopc.Resolve{ID: txn.ID{Client: me, Seq: 9}, Session: 1})), txn.StatusRefused, "a resolve")
	o.want(o.status(wire.KindPrepare, prepare(5, deletes("x"))), txn.StatusYes, "a prepare that deletes")
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me + 1, First: 1}))
	if o.Stats().Sessions != 2 {
		t.Error("no session is opened")
	}
	o.want(o.status(wire.KindSubmit, submit(6, deletes("k"))), txn.StatusCommitted, "a delete")
	before := o.s.Memory()
	o.log(participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 1 << 62})))
	if o.s.Memory() > before-txn.BasicValueBytes {
		t.Errorf("%d bytes after the delete, %d before", o.s.Memory(), before)
	}
	o.want(o.status(wire.KindSubmit, submit(7, writes("a"))), txn.StatusCommitted, "there is room again")
}

func TestAFullShardTakesWhatAddsNothing(t *testing.T) {
	only := func(w txn.Write) txn.Work { return txn.Work{Writes: []txn.Write{w}} }
	reserve := deletes("\x00r\x00\x01t")
	for name, c := range map[string]struct {
		work  txn.Work
		taken bool
	}{
		"a value of the same size": {large("k"), true},
		"a move to another key":    {join(deletes("k"), large("l")), true},
		"a longer number":          {only(txn.Write{Key: []byte("n"), Value: []byte("1000")}), true},
		"a longer value":           {large("n"), false},
		"an append":                {only(txn.Write{Key: []byte("k"), Value: []byte("v"), Op: txn.OpAppend}), false},
		"more than it deletes":     {join(large("l"), deletes("n")), false},
		"within the reserve":       {join(reserve, large("l")), true},
		"beyond the reserve":       {join(reserve, large("l"), large("m")), false},
		"outdated reads":           {join(txn.Work{Reads: []txn.Read{{Key: []byte("n")}}}, large("l")), true},
	} {
		o := newOne(t)
		o.want(o.status(wire.KindSubmit, submit(1, join(large("k"), writes("n")))), txn.StatusCommitted, "put")
		o.SetMemory(o.s.Memory(), "n2")
		if why := o.memory.outOfMemory(o.now, &c.work, 100); (why == nil) != c.taken || why != nil && why.Reason != txn.ReasonOutOfMemory {
			t.Errorf("%s: %+v", name, why)
		}
	}
}

func TestAFullShardTakesFewWritesAtOnce(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(1, large("k"))), txn.StatusCommitted, "put")
	o.SetMemory(1, "n2")
	o.send(wire.KindSubmit, submit(2, large("k")))
	o.send(wire.KindSubmit, submit(3, large("k")))
	o.send(wire.KindSubmit, submit(4, large("k")))
	o.wantOverload("the memory is full")
}

// batch overwrites many keys with short values.
func batch(keys int) (w txn.Work) {
	for i := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: fmt.Appendf(nil, "k%05d", i), Value: []byte("v")})
	}
	return w
}

// write applies work that no leader has admitted.
func (o *one) write(work txn.Work) {
	o.puts++
	o.logAt(txn.Timestamp(o.now), participant.Encode(wire.KindSubmit, submit(o.puts, work)))
}

// admits counts how often the leader takes work before any of it is applied, up to a bound.
func (o *one) admits(work txn.Work, most int) (n int) {
	for o.replies = nil; n < most; n++ {
		o.puts++
		if o.send(wire.KindSubmit, submit(o.puts, work)); len(o.replies) > 0 {
			break
		}
	}
	return n
}

func appends(key string, bytes int) txn.Work {
	return txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: make([]byte, bytes), Op: txn.OpAppend}}}
}

// nearlyFull returns a shard with the data of some work, and so many free bytes.
func nearlyFull(t *testing.T, work txn.Work, free int64) *one {
	o := keeper(t, times.DefaultRetention, defaultGarbageBytes)
	o.write(work)
	o.SetMemory(o.s.Memory()+free, "n")
	return o
}

var memoryStories = []story{
	{"collection keeps up with batches", "one-collect-at-a-time", func(t *testing.T) {
		o := nearlyFull(t, batch(2000), 0)
		for range 8 {
			o.write(batch(2000))
			o.turn(wire.Millisecond)
		}
		see(o.Stats().Store.Versions <= 3*2000, "at most two batches are left")
	}},
	{"writers wait for the collection", "writers-outrun-collection", func(t *testing.T) {
		o := nearlyFull(t, large("k"), 0)
		for range 3 {
			o.write(large("k"))
		}
		see(o.admits(large("k"), 1)+o.admits(deletes("absent"), 1) == 0, "nothing makes more old versions")
		o.wantOverload("old versions")
		o.turn(wire.Millisecond)
		see(o.admits(large("k"), 1) == 1, "writes go on")
	}},
	{"short values in flight count as versions", "flight-counts-bytes", func(t *testing.T) {
		o := nearlyFull(t, batch(5000), 0)
		see(o.admits(batch(5000), 5) == 3, "three batches fill the reserve")
		see(o.admits(deletes("k"), 1) == 1, "a delete passes")
	}},
	{"an append counts as the whole value", "append-counts-suffix", func(t *testing.T) {
		see(nearlyFull(t, large("k"), 4<<20).admits(appends("k", 1), 20) < 8, "few copies are in flight")
	}},
	{"appends in flight make each other longer", "appends-count-alone", func(t *testing.T) {
		see(nearlyFull(t, writes("k"), 4<<20).admits(appends("k", 10_000), 50) < 40, "few copies are in flight")
	}},
	{"new expiries end somewhere", "expiries-fill-node", func(t *testing.T) {
		o, work := nearlyFull(t, join(writes("k"), large("a"), large("b"), large("c"), large("d"), large("e")), 0), writes("k")
		work.Writes[0].Expiry = 1 << 60
		see(o.admits(work, 1) == 1, "a full shard takes one")
		o.SetMemory(1<<20, "n")
		see(o.admits(work, 1) == 0 && o.admits(writes("k"), 1) == 1, "far beyond its limit it takes only overwrites")
	}},
	{"a full shard keeps a little for readers", "no-reserve-for-readers", func(t *testing.T) {
		o := nearlyFull(t, join(large("a"), large("b"), large("c")), 0)
		o.churn(1, func() {})
		at := o.s.Clock()
		remind := func() { o.send(wire.KindRead, enc(&txn.ReadRequest{Purpose: txn.PurposeKeepVersions, Time: at})) }
		remind()
		o.churn(3, remind)
		see(o.keeps(at), "the versions stay")
		o.churn(5, remind)
		see(!o.keeps(at), "the reserve is small")
	}},
}
