package slots

import (
	"testing"

	"github.com/anodekv/anode/txn/topology"
)

func TestWhichReadsOutlastAMove(t *testing.T) {
	key, one := []byte("k"), topology.NewMap(1)
	slot, rest := OfKey(key), All().Minus(OfKey(key))
	for name, c := range map[string]struct {
		entries Entries
		// found is for a read of the key's value, absent for one of its absence or its range, and
		// all for a scan of all slots.
		found, absent, all bool
	}{
		"a shard is added":      {nil, true, true, true},
		"other slots have left": {Entries{{Version: 3, Slots: slot}, {Shard: 1, Version: 4, Slots: rest}}, true, true, false},
		"it is on its way":      {Entries{{Version: 3, Slots: rest}}, false, false, false},
		"it is named twice":     {Entries{{Shard: 1, Version: 4, Slots: slot}}, false, false, false},
		"it has left":           {Entries{{Version: 3, Slots: rest}, {Shard: 1, Version: 4, Slots: slot}}, false, false, false},
		"it has returned":       {Entries{{Version: 9, Slots: All(), Sources: []Source{{Shard: 1, Version: 6}}}}, true, false, false},
	} {
		then, now := NewLayout(one, 1, nil), NewLayout(one, 2, c.entries)
		got := [...]bool{now.KeptKey(then, key, true), now.KeptKey(then, key, false), now.Kept(then, OfKeys([]string{"k", "{k}2"})), now.Kept(then, All())}
		if want := [...]bool{c.found, c.absent, c.absent, c.all}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
