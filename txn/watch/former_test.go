package watch

import (
	"testing"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// Shard 1 gives its slots away at the time 10, and shard 2 at 20. A change of shard 2 has waited
// for shard 1. When the watch drops that, it must not drop shard 2 with its change, too.
func TestFormerOwnerStaysUntilItsChangesAreReturned(t *testing.T) {
	w := New(1, txn.Selection{}, txn.EndOf(1), []Shard{{ID: 0}, {ID: 1}, {ID: 2}})
	change := txn.Change{Key: []byte("k"), Stamp: txn.Stamp{Time: 15}}
	if err := w.Add([]Reply{
		{0, txn.WatchReply{Through: txn.EndOf(20)}}, {1, txn.WatchReply{Through: txn.EndOf(10)}},
		{2, txn.WatchReply{Through: txn.EndOf(20), Changes: []txn.Change{change}}},
	}); err != nil {
		t.Fatal(err)
	}
	layout := slots.NewLayout(topology.NewMap(3), 3, slots.Entries{
		{Shard: 0, Version: 1, Changed: 20, Slots: slots.All()}, {Shard: 1, Version: 1, Changed: 10}, {Shard: 2, Version: 1, Changed: 20},
	})
	for range 2 {
		if err := w.SetLayout(layout, slots.All()); err != nil {
			t.Fatal(err)
		}
		if w.Requests()[0].Need == 0 {
			t.Error("the round waits for another change")
		}
	}
	if commit, _ := w.Next(); len(commit) != 1 {
		t.Fatal("the change is lost")
	}
	if requests := w.Requests(); len(requests) != 1 {
		t.Errorf("the watch still asks former owners: %v", requests)
	}
}
