package metadata

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// bootstrappedOn returns the metadata of a cluster whose nodes are named a, b, c and so on, with
// the disks 1, 2, 3.
func bootstrappedOn(nodes, shards, replicas int) *Metadata {
	top := topology.Topology{Cluster: 1, Map: topology.NewMap(uint32(shards))}
	for i := range nodes {
		top.Nodes = append(top.Nodes, topology.Node{Name: string(rune('a' + i))})
	}
	top.Groups = topology.Place(top.Nodes, shards, replicas)
	d := New(&top)
	d.Bootstrap = 1
	for i := range d.Nodes {
		d.Nodes[i].Disk = uint64(i + 1)
		d.AddBootstrapNode(uint64(i + 1))
	}
	return &d
}

func (d *Metadata) wish(w Wish) {
	p, err := d.NextPlan(w)
	if err != nil {
		panic(err)
	}
	p.Counter++
	d.AddPlan(p)
}

// carryOut adds the planned shards, gives the wanted slots to those below a number, and returns how
// many slots have moved.
func (d *Metadata) carryOut(below wire.ShardID) (moved int) {
	for a, ok := d.NextAddition(); ok; a, ok = d.NextAddition() {
		d.AddAddition(a)
	}
	for target := range below {
		taken := d.Awaited(target)
		moved += taken.Count()
		for s := range d.Live() {
			f := d.SlotsOf(s.ID)
			if f.Version, f.Slots = f.Version+1, f.Slots.Minus(taken); s.ID == target {
				f.Slots = f.Slots.Union(taken)
			}
			d.AddSlots(f)
		}
	}
	return moved
}

func TestPlansOfSlotsAreEvenAndStable(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		d := bootstrappedOn(5, 1+r.IntN(6), 3)
		for range 8 {
			w, live, had := Wish{Shards: 1 + r.IntN(9), Even: true}, len(slices.Collect(d.Live())), len(d.Shards)
			d.wish(w)
			var all slots.Set
			load := map[string]int{"a": 0, "b": 0, "c": 0, "d": 0, "e": 0}
			for _, g := range d.Staying() {
				own := d.FinalSlots()[g]
				if extra := own.Count() - topology.Slots/w.Shards; extra < 0 || extra > 1 || own.Overlaps(all) {
					t.Fatalf("seed %d: shard %d of %d gets %v", seed, g, w.Shards, own)
				}
				all = all.Union(own)
				for _, name := range d.Wanted(g) {
					load[name]++
				}
			}
			if counts := slices.Sorted(maps.Values(load)); all.Count() != topology.Slots || counts[4]-counts[0] > 1 {
				t.Fatalf("seed %d: slots %v, replicas %v", seed, all, load)
			}
			d.carryOut(wire.ShardID(r.IntN(14)))
			if again, _ := d.NextPlan(w); !reflect.DeepEqual(again, d.Plan) || len(d.Shards)-had != max(0, w.Shards-live) {
				t.Fatalf("seed %d: with %d shards, the plan %v has become %v", seed, live, d.Plan, again)
			}
			for s := range d.Live() {
				if f := d.SlotsOf(s.ID); f.Slots == nil && !slices.Contains(d.Staying(), s.ID) && r.IntN(2) == 0 {
					d.AddSlots(slots.Entry{Shard: s.ID, Version: f.Version + 1, Removed: true})
				}
			}
		}
	}
}

func TestPlansMoveFewestSlots(t *testing.T) {
	d := bootstrappedOn(3, 4, 3)
	if d.wish(Wish{Shards: 4}); d.SlotsPlanned {
		t.Fatal("a plan that moves nothing names slots")
	}
	for _, c := range []struct{ shards, moved int }{{5, 3276}, {8, 3 * 2048}, {3, 5 * 2048}, {3, 0}, {1, 10922}} {
		d.wish(Wish{Shards: c.shards})
		if moved := d.carryOut(8); moved != c.moved || d.Resharding() {
			t.Fatalf("%+v: %d slots have moved", c, moved)
		}
	}
}

func TestNewShardsAreSpread(t *testing.T) {
	d := bootstrappedOn(6, 1, 3)
	for i := range d.Nodes {
		d.Nodes[i].Zone = fmt.Sprint(i % 3)
	}
	d.wish(Wish{Shards: 6, Even: true})
	first := map[string]bool{}
	for _, members := range d.Plan.Members {
		zones := map[byte]bool{}
		for _, name := range members {
			zones[name[0]%3] = true
		}
		if first[members[0]] = true; len(zones) != 3 {
			t.Errorf("%v are not in three zones", members)
		}
	}
	if len(first) != 2 || // each of the two groups has one leader
		!SameMembers(d.Wanted(0), d.Shards[0].Members) {
		t.Errorf("the members are %v", d.Plan.Members)
	}
	d = bootstrappedOn(3, 1, 1)
	if d.wish(Wish{Shards: 2, Down: []string{"b"}}); fmt.Sprint(d.Plan.Members) != "[[] [c]]" {
		t.Errorf("the single replicas are on %v", d.Plan.Members)
	}
}

func TestPlansDoNotUndoEachOther(t *testing.T) {
	for _, n := range []int{2, 7} {
		d := bootstrappedOn(5, 4, 3)
		d.wish(Wish{Shards: n, Even: true})
		wanted := d.Plan.Slots
		for _, w := range []Wish{{Drained: []string{"c"}}, {Drained: []string{"c"}, Shards: n, Even: true}} {
			d.wish(w)
			for g := range wire.ShardID(max(n, 4)) {
				if m := d.Wanted(g); len(m) != 3 || slices.Contains(m, "c") || !d.WantedSlots(g).Equal(wanted[g]) {
					t.Fatalf("%+v: shard %d gets %v and %v", w, g, m, d.WantedSlots(g))
				}
			}
		}
	}
}

// addedShardIsWrong returns the first case in which an added shard would form although it may have
// served, or would not although it is new.
func addedShardIsWrong() string {
	d := bootstrappedOn(3, 1, 3)
	d.Nodes[0].Disk, d.Nodes[1].Disk = 7, 0
	d.wish(Wish{Shards: 2})
	d.carryOut(0)
	for disk, forms := range map[uint64]bool{7: true, 3: true, 1: false, 0: false, 8: false} {
		if d.MayHaveServed(1, []uint64{disk}) == forms {
			return fmt.Sprintf("disk %d: forms is not %v", disk, forms)
		}
	}
	return ""
}

func TestAddedShardFormsOnItsFirstDisks(t *testing.T) {
	if wrong := addedShardIsWrong(); wrong != "" {
		t.Fatal(wrong)
	}
}

func TestDutiesFollowShards(t *testing.T) {
	d, h := bootstrappedOn(3, 1, 3), Host{Name: "a"}
	check := func(want []Duty, held ...Held) {
		t.Helper()
		h.Leader(1, d, 1, 0)
		if got := h.Duties(1, d, append(held, Held{Ready: true})); !slices.Equal(got, want) {
			t.Errorf("the duties are %v, want %v", got, want)
		}
	}
	d.wish(Wish{Shards: 2})
	check(nil)
	d.carryOut(0)
	check([]Duty{{1, Run}})
	d.AddSlots(slots.Entry{Shard: 1, Version: 1, Removed: true})
	check([]Duty{{1, Delete}}, Held{Shard: 1, Ready: true})
	check([]Duty{{1, Delete}}, Held{Shard: 1, Stopped: true})
	check(nil)
}

func TestNodesAgreeOnAdditions(t *testing.T) {
	d, rival, late := bootstrappedOn(3, 1, 3), bootstrappedOn(3, 1, 3), bootstrappedOn(3, 1, 3)
	d.wish(Wish{Shards: 2})
	d.carryOut(2)
	rival.AddAddition(Addition{ID: 1, Members: []string{"c"}, Disks: []uint64{3}})
	earlier := d.Clone() // as a version without slots passes it on
	earlier.Added, earlier.Slots, earlier.Plan.Slots = nil, nil, nil
	late.Merge(&earlier)
	late.Merge(d)
	late.Merge(rival)
	if rival.Merge(d); !late.Complete() || late.Digest() != rival.Digest() {
		t.Fatalf("%+v differs from %+v", late, rival)
	}
}
