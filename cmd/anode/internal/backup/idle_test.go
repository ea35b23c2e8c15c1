package backup

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// A write counts as a change even while no later entry shows that it is chosen. Timestamps and the
// upkeep of a shard do not count.
func TestOnlyWritesAreChanges(t *testing.T) {
	w := newWorld(t, 1, 2)
	m := w.shards[0]
	b, err := Begin(&w.node, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	changedAfter := func(kind wire.Kind, body []byte) txn.Timestamp {
		m.add(kind, body, func(participant.Result) {})
		w.log(m)
		w.sync()
		if err := b.Update(t.Context()); err != nil {
			t.Fatal(err)
		}
		report, err := b.Report()
		if err != nil {
			t.Fatal(err)
		}
		return txn.Timestamp(report.Changed.UnixNano())
	}
	w.now += 10 * second
	w.log(w.shards[1]) // it shows that the first entry there is chosen
	write := &txn.Submit{ID: txn.ID{Client: 7, Seq: 1}, Session: m.session, Work: txn.Work{Writes: []txn.Write{w.write(0)}}}
	written := changedAfter(wire.KindSubmit, txn.SubmitBody.Append(nil, write))
	if written != m.state.Clock() {
		t.Fatalf("the last change is at %d, and the write at %d", written, m.state.Clock())
	}
	id := txn.ID{Client: 7, Seq: 2}
	for kind, body := range map[wire.Kind][]byte{
		wire.KindSubmit:  txn.SubmitBody.Append(nil, &txn.Submit{ID: id, Session: m.session}),
		wire.KindAdvance: twopc.AdvanceBody.Append(nil, &twopc.Advance{}),
		wire.KindResolve: twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: id}),
		wire.KindForget:  twopc.ForgetBody.Append(nil, &twopc.Forget{ID: id}),
	} {
		if changedAfter(kind, body) != written {
			t.Errorf("%v counts as a change", kind)
		}
	}
}

// A running backup moves the records of its tail to other files. That must not make it read the
// whole log again.
func TestAnIndexOutlivesATail(t *testing.T) {
	x := index{Sizes: map[uint64]int64{0: 50, 100: 50, 200: 90}, EndsWithTail: true}
	for name, c := range map[string]struct {
		sizes        map[uint64]int64
		valid, grown bool
	}{
		"unchanged":         {map[uint64]int64{0: 50, 100: 50, 200: 90}, true, false},
		"extended":          {map[uint64]int64{0: 50, 100: 50, 200: 95}, true, true},
		"removed":           {map[uint64]int64{0: 50, 100: 60}, true, true},
		"begun anew":        {map[uint64]int64{0: 50, 100: 60, 300: 10}, true, true},
		"replaced":          {map[uint64]int64{0: 50, 100: 50, 200: 10}, true, true},
		"a shorter segment": {map[uint64]int64{0: 50, 100: 40, 200: 90}, false, true},
	} {
		if valid, grown := x.compare(c.sizes); valid != c.valid || grown != c.grown {
			t.Errorf("%s: valid %v, grown %v", name, valid, grown)
		}
	}
}
