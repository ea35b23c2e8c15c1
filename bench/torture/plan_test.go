package torture

import (
	"reflect"
	"slices"
	"testing"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

func TestPlansComeFromTheirSeedAlone(t *testing.T) {
	for seed := range uint64(50) {
		a, b := Draw(seed), Draw(seed)
		if !reflect.DeepEqual(a, b) || !reflect.DeepEqual(a.Round(3), b.Round(3)) {
			t.Fatalf("seed %d draws %+v and %+v", seed, a, b)
		}
		if reflect.DeepEqual(a.Round(1).Faults, a.Round(2).Faults) {
			t.Fatalf("seed %d: all rounds are the same", seed)
		}
		if a.LoadSeed(1, 1) == a.LoadSeed(1, 2) || a.LoadSeed(1, 1) == a.LoadSeed(2, 1) || a.LoadSeed(1, 1) != b.LoadSeed(1, 1) {
			t.Fatalf("seed %d: clients draw the same", seed)
		}
	}
}

// What no seed draws is never tested.
func TestPlansDrawEverything(t *testing.T) {
	kinds, mix, roles, shapes := map[Kind]int{}, map[string]int{}, map[Role]int{}, map[any]int{}
	for seed := range uint64(100) {
		p := Draw(seed)
		shapes[p.Replicas]++
		shapes[p.Way]++
		shapes[p.Lease > 0]++
		shapes[p.Durability]++
		shapes[p.Commit]++
		shapes[p.Network]++
		for number := range 4 {
			r := p.Round(number + 1)
			if len(r.Faults) == 0 || len(r.Mix) < 2 || r.Workers < 1 {
				t.Fatalf("seed %d, round %d: %+v", seed, number, r)
			}
			for _, name := range r.Mix {
				mix[name]++
			}
			for _, s := range r.Faults {
				kinds[s.Kind]++
				roles[s.Victim.Role]++
				if s.At > r.Length || s.For < shortest || s.For > longest || s.Victim.Shard >= p.Shards || !slices.Contains(r.Kinds, s.Kind) {
					t.Fatalf("seed %d, round %d: %+v", seed, number, s)
				}
				if s.Kind == Offload && p.Way != KernelToggled {
					t.Fatalf("seed %d switches offloads in a run that leaves them alone", seed)
				}
				if s.Kind == KillAll && p.Durability == server.Memory || (s.Kind == PowerCut || s.Kind == Damage) && p.Durability != server.Sync {
					t.Fatalf("seed %d loses all data", seed)
				}
			}
		}
	}
	for _, k := range Kinds() {
		if kinds[k] == 0 {
			t.Errorf("%s is never drawn", k)
		}
	}
	for _, w := range history.Workloads() {
		if mix[w.Name] == 0 {
			t.Errorf("%s is never drawn", w.Name)
		}
	}
	for _, s := range []any{3, 5, KernelOn, KernelOff, KernelToggled, true, false, server.Memory, server.Async, server.Sync, admin.CommitTapir, admin.CommitLog} {
		if shapes[s] == 0 {
			t.Errorf("%v is never drawn", s)
		}
	}
	for _, n := range netns.Networks() {
		if shapes[n] == 0 {
			t.Errorf("the network %v is never drawn", n)
		}
	}
	if len(roles) != 3 {
		t.Errorf("victims are %v", roles)
	}
}

func TestPlansWithFewKinds(t *testing.T) {
	p := Draw(7)
	p.Only = []Kind{Kill}
	for _, s := range p.Round(1).Faults {
		if s.Kind != Kill {
			t.Fatalf("%+v", s)
		}
	}
}

// `make torture` and the manual name these seeds.
func TestSeedsKeepTheirNetworks(t *testing.T) {
	for seed, want := range map[uint64]netns.Network{1: netns.AddressOnLo, 2: netns.IPv6, 3: netns.IPv6, 4: netns.NoFragments} {
		if got := drawNetwork(seed); got != want {
			t.Errorf("seed %d draws %v, want %v", seed, got, want)
		}
	}
}
