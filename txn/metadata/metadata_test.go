package metadata

import (
	"encoding/hex"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
)

func TestTheOrderOfEntriesDoesNotMatter(t *testing.T) {
	abc, abd := []string{"a", "b", "c"}, []string{"a", "b", "d"}
	moved := Node{Name: "a", Disks: 2, Disk: 3, Starts: 2, Host: "y", IP: netip.MustParseAddr("192.0.2.1")}
	removed := Node{Name: "c", Disks: 1, Disk: 8, Starts: 5}.Removal()
	plan := Plan{Counter: 2, ID: 1, Members: [][]string{abd}}
	parts := []Metadata{
		{Bootstrap: 7, Layout: 1, BootstrapNodes: []uint64{5, 9}, Plan: Plan{Counter: 1, ID: 9, Drained: abc}},
		{Bootstrap: 7, Layout: 1, BootstrapNodes: []uint64{2}, Shards: []Shard{{ID: 3, Served: true}}},
		{Bootstrap: 7, Layout: 1, Shards: []Shard{{0, 1<<16 + 1, true, abd}, {3, 0, false, abc}}},
		{Bootstrap: 7, Layout: 1, Shards: []Shard{{0, 0, true, abc}}, Plan: plan},
		{Bootstrap: 7, Layout: 1, Shards: []Shard{{ID: 0, Epoch: 1<<16 + 2, Served: true}}}, // an earlier version has dropped the members
		{Bootstrap: 7, Layout: 1, Nodes: []Node{{Name: "a", Disks: 1, Disk: 9, Starts: 7}, removed}},
		{Bootstrap: 7, Layout: 1, Nodes: []Node{{Name: "a", Disks: 2, Disk: 2, Starts: 9}, {Name: "c", Disks: 1, Disk: 8, Starts: 6}}},
		{Bootstrap: 7, Layout: 1, Nodes: []Node{{Name: "a", Disks: 2, Disk: 3, Starts: 1}, {Name: "b", Host: "x"}}},
		{Bootstrap: 7, Layout: 1, Nodes: []Node{moved, {Name: "b", Host: "y"}}},
		{Bootstrap: 8, Layout: 1, BootstrapNodes: []uint64{1}, Shards: []Shard{{0, 9 << 16, true, abc}}}, // of another bootstrap
		{Bootstrap: 7, Layout: 2, Shards: []Shard{{1, 0, true, abc}}},                                    // of another layout
	}
	want := Metadata{
		Bootstrap: 7, Layout: 1, BootstrapNodes: []uint64{2, 5, 9}, Shards: []Shard{{0, 1<<16 + 1, true, abd}, {3, 0, true, abc}},
		Nodes: []Node{moved, {Name: "b", Host: "y"}, removed}, Plan: plan,
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		d := Metadata{Bootstrap: 7, Layout: 1}
		for _, i := range random.Perm(len(parts)) {
			before := d.Digest()
			if news := d.Merge(&parts[i]); news != (d.Digest() != before) {
				t.Fatalf("news is %v after %v: %v", news, parts[i], d)
			}
		}
		if !reflect.DeepEqual(d, want) || d.Digest() != want.Digest() {
			t.Fatalf("%v, want %v", d, want)
		}
	}
}

// stored is a file of layout 1, which every later version must read.
const stored = "616e6f6465647231b4bf64012599ace29205940701920509919303ce00010000c3"

func TestTheFileIsReadWholeOrNotAtAll(t *testing.T) {
	want := File{Disk: 5, Metadata: Metadata{Bootstrap: 7, Layout: 1, BootstrapNodes: []uint64{5, 9}, Shards: []Shard{{ID: 3, Epoch: 1 << 16, Served: true}}}}
	full := want
	full.Metadata.Nodes = []Node{{Name: "a"}, {Name: "b", IP: netip.MustParseAddr("192.0.2.1")}}
	if got, err := Decode(full.Encode()); err != nil || !reflect.DeepEqual(got, full) {
		t.Errorf("%v, %v", got, err)
	}
	b, _ := hex.DecodeString(stored)
	if got, err := Decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%v, %v", got, err)
	}
	for i := range b {
		_, cut := Decode(b[:i])
		b[i] ^= 1
		if _, changed := Decode(b); cut == nil || changed == nil {
			t.Errorf("damage at byte %d: %v, %v", i, cut, changed)
		}
		b[i] ^= 1
	}
}

func TestWhichLayoutAnEmptyDataDirectoryTakes(t *testing.T) {
	if wrong := wrongLayout(); wrong != "" {
		t.Error(wrong)
	}
}

// wrongLayout returns the first case in which a node keeps or gives up its configuration wrongly.
func wrongLayout() string {
	const bootstrapNode, other = 5, 6
	for name, c := range map[string]struct {
		change func(*Metadata)
		disk   uint64
		want   bool
	}{
		"a replaced disk":     {func(*Metadata) {}, other, true},
		"a founder":           {func(*Metadata) {}, bootstrapNode, false},
		"no shard has served": {func(d *Metadata) { d.Shards[0].Served = false }, other, false},
		"another founding":    {func(d *Metadata) { d.Bootstrap++ }, other, false},
		"the same layout":     {func(d *Metadata) { d.Layout = 1 }, other, false},
		"of an old file":      {func(d *Metadata) { *d = Metadata{Bootstrap: d.Bootstrap, Layout: d.Layout, Shards: d.Shards} }, other, false},
	} {
		theirs := Metadata{Bootstrap: 7, Layout: 2, BootstrapNodes: []uint64{bootstrapNode}, Cluster: 1, Shards: []Shard{{0, 0, true, []string{"a"}}}}
		theirs.Map.Shards = 1
		if c.change(&theirs); theirs.Supersedes(&Metadata{Bootstrap: 7, Layout: 1}, c.disk) != c.want {
			return name
		}
	}
	return ""
}
