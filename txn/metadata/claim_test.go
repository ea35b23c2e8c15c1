package metadata

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// at returns a process of node a with a data directory, on the host with a number.
func at(disk uint64, host byte) Node {
	ip := netip.AddrFrom4([4]byte{192, 0, 2, host})
	return Node{Name: "a", Disk: disk, Host: ip.String(), IP: ip, Port: 7000}
}

// bootstrapped returns metadata in which the data directory 5 is node a, on host 1.
func bootstrapped() Metadata {
	nodes := []topology.Node{at(0, 1).Node(), {Name: "b", Host: "192.0.2.9", Port: 7000}}
	d := New(&topology.Topology{Cluster: 1, Map: topology.NewMap(2), Nodes: nodes, Groups: topology.Place(nodes, 2, 1)})
	d.Bootstrap = 7
	d.Take(Claim{Self: at(5, 1), Held: true}, HolderUnknown)
	return d
}

// wrongVerdict returns the first case in which a name goes to the wrong process.
func wrongVerdict() string {
	near := at(3, 1)
	near.Name, near.Port = "c", 7002
	for name, c := range map[string]struct {
		claim   Claim
		holder  Holder
		removed bool
		want    Verdict
	}{
		"a restart":                      {Claim{at(5, 1), true, true, false}, HolderUnknown, false, NameHeld},
		"a new disk in place":            {Claim{at(3, 1), false, true, false}, HolderUnknown, false, NameHeld},
		"a new disk elsewhere asks":      {Claim{at(3, 2), false, true, false}, HolderUnknown, false, AskHolder},
		"the holder answers":             {Claim{at(3, 2), false, true, false}, HolderAnswers, false, NameInUse},
		"the holder is silent":           {Claim{at(3, 2), false, true, false}, HolderSilent, false, NameHeld},
		"a move":                         {Claim{at(5, 2), true, true, false}, HolderSilent, false, NameHeld},
		"a copy has moved on":            {Claim{at(5, 2), true, false, false}, HolderSilent, false, NameLost},
		"a replaced disk in place":       {Claim{at(3, 1), true, true, false}, HolderUnknown, false, NameHeld},
		"a replaced disk elsewhere":      {Claim{at(3, 2), true, true, false}, HolderSilent, false, NameLost},
		"it is reclaimed":                {Claim{at(3, 2), true, true, true}, HolderSilent, false, NameHeld},
		"not while its successor runs":   {Claim{at(3, 2), true, true, true}, HolderAnswers, false, NameInUse},
		"a removed node":                 {Claim{at(5, 1), true, true, true}, HolderSilent, true, NameRemoved},
		"a new disk with a removed name": {Claim{at(3, 2), false, true, false}, HolderUnknown, true, NameHeld},
		"ports that overlap":             {Claim{near, false, true, false}, HolderUnknown, false, PortsInUse},
	} {
		d := bootstrapped()
		if c.removed {
			d.AddNode(d.Nodes[0].Removal())
		}
		other := d.Clone()
		got, _ := d.Take(c.claim, c.holder)
		other.Merge(&d)
		entry, _ := other.Node(c.claim.Self.Name)
		if has := entry.Disk == c.claim.Self.Disk && entry.IP == c.claim.Self.IP; got != c.want || has != (got == NameHeld) {
			return fmt.Sprintf("%s: verdict %d, want %d; other nodes have %+v", name, got, c.want, entry)
		}
	}
	return ""
}

func TestANameBelongsToOneDataDirectory(t *testing.T) {
	if wrong := wrongVerdict(); wrong != "" {
		t.Error(wrong)
	}
}

func TestOneOfTwoProcessesKeepsTheName(t *testing.T) {
	one, two := bootstrapped(), bootstrapped()
	one.Take(Claim{Self: at(3, 2), Starting: true}, HolderSilent)
	two.Take(Claim{Self: at(4, 3), Starting: true}, HolderSilent)
	one.Merge(&two)
	two.Merge(&one)
	first, _ := one.Take(Claim{Self: at(3, 2), Held: true, Starting: true}, HolderSilent)
	second, _ := two.Take(Claim{Self: at(4, 3), Held: true, Starting: true}, HolderSilent)
	if first != NameLost || second != NameHeld {
		t.Errorf("verdicts %d and %d", first, second)
	}
}

func TestTheTopologyStaysValidWhenAnAddressIsUsedAgain(t *testing.T) {
	d, c := bootstrapped(), at(3, 1)
	c.Name = "c"
	d.Take(Claim{Self: c, Starting: true}, HolderUnknown)
	if top := d.Topology(); top.Validate() != nil || !d.Nodes[0].Displaced {
		t.Errorf("%+v: %v", d.Nodes, top.Validate())
	}
	if v, _ := d.Take(Claim{Self: at(5, 2), Held: true, Starting: true}, HolderUnknown); v != NameHeld || d.Nodes[0].Displaced {
		t.Errorf("verdict %d: %+v", v, d.Nodes)
	}
}

// Whatever decodes can be merged, and merging it again changes nothing.
func FuzzNews(f *testing.F) {
	f.Add(wire.AppendValue(nil, &News{Disk: 5, Name: "a", Metadata: bootstrapped()}))
	f.Fuzz(func(t *testing.T, body []byte) {
		d, got := bootstrapped(), ReadNews(body)
		got.Metadata.Bootstrap, got.Metadata.Layout = d.Bootstrap, d.Layout
		d.Merge(&got.Metadata)
		d.Topology()
		file, err := Decode((&File{Metadata: d}).Encode())
		if err != nil || file.Metadata.Digest() != d.Digest() || d.Merge(&got.Metadata) {
			t.Errorf("%v: %+v", err, d)
		}
	})
}
