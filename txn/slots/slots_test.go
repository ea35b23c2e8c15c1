package slots

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

func TestSetsAgreeWithBits(t *testing.T) {
	setOf := func(bits uint16) (s Set) {
		for i := range uint32(16) {
			if bits>>i&1 == 1 {
				s = s.Union(Between(i*1024, (i+1)*1024))
			}
		}
		return s
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		x, y, slot := uint16(rng.Uint32()), uint16(rng.Uint32()), rng.Uint32N(topology.Slots)
		a, b := setOf(x), setOf(y)
		if !a.Valid() || !a.Union(b).Equal(setOf(x|y)) || !a.Intersect(b).Equal(setOf(x&y)) || !a.Minus(b).Equal(setOf(x&^y)) {
			t.Fatalf("%v and %v", a, b)
		}
		if below := a.Intersect(Between(0, slot)); a.Has(slot) != (x>>(slot/1024)&1 == 1) || !a.First(below.Count()).Equal(below) {
			t.Fatalf("%v and slot %d", a, slot)
		}
	}
}

func TestTheBootstrapSlotsAreThoseOfTheMap(t *testing.T) {
	for _, shards := range []uint32{1, 3, 7, 1000, topology.Slots} {
		m := topology.NewMap(shards)
		for i := range 50_000 {
			if key := fmt.Append(nil, i); !AtBootstrap(m, wire.ShardID(m.Of(key))).HasKey(key) {
				t.Fatalf("%d shards: key %s", shards, key)
			}
		}
	}
}

func TestOwnersOfSlotsThatLeaveAndReturn(t *testing.T) {
	x := Between(0, 1)
	released := Entry{Shard: 0, Version: 5, Slots: All().Minus(x), Changed: 100}
	taken := Entry{Shard: 1, Version: 7, Slots: x, Changed: 100, Sources: []Source{{0, 5}}}
	left := Entry{Shard: 1, Version: 9, Changed: 200, Sources: taken.Sources}
	back := Entry{Shard: 0, Version: 8, Slots: All(), Changed: 200, Sources: []Source{{1, 9}}}
	removed := Entry{Shard: 1, Version: 12, Changed: 200, Removed: true}
	for _, c := range []struct {
		name    string
		entries []Entry
		time    int64
		want    []wire.ShardID
		err     error
	}{
		{"no owner", []Entry{released}, 101, nil, ErrMoving},
		{"two owners", []Entry{taken}, 101, nil, ErrMoving},
		{"at the border", []Entry{released, taken}, 100, []wire.ShardID{0, 1}, nil},
		{"after it", []Entry{released, taken}, 101, []wire.ShardID{1}, nil},
		{"the way back is not known", []Entry{back}, 150, nil, ErrMoving},
		{"old facts come late", []Entry{back, left, released, taken}, 150, []wire.ShardID{0, 1}, nil},
		{"removed since", []Entry{back, removed}, 150, []wire.ShardID{0}, ErrRemoved},
		{"removed before", []Entry{back, removed}, 201, []wire.ShardID{0}, nil},
	} {
		known, _ := Entries{}.With(c.entries...)
		got, err := NewLayout(topology.NewMap(1), 2, known).OwnersSince(x, c.time)
		if !slices.Equal(got, c.want) || !errors.Is(err, c.err) {
			t.Errorf("%s: %v, %v; want %v, %v", c.name, got, err, c.want, c.err)
		}
	}
}
