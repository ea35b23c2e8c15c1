package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// named is the engine of a follower whose members can change.
type named struct {
	follower
	members paxos.Membership
	next    replica.Ready
}

func (n *named) Membership() paxos.Membership { return n.members }

func (n *named) Step(_ replica.Instant, _ wire.Addr, node string, _ wire.Frame) {
	n.note("from " + node)
}

func (n *named) Ready(t replica.Instant) (r replica.Ready) {
	if n.stored {
		return n.follower.Ready(t)
	}
	r, n.next = n.next, r
	return r
}

// regrouped is an offload that keeps the members.
type regrouped struct{ kernel }

func (k regrouped) Regroup(self wire.ReplicaID, peers []wire.Addr) {
	k.note(fmt.Sprint(int(self), peers))
}

// nodesAt returns the addresses of the nodes a to d.
func nodesAt(hosts ...int) map[string]wire.Addr {
	nodes := map[string]wire.Addr{}
	for i, host := range hosts {
		nodes[string(rune('a'+i))] = at(0, host)
	}
	return nodes
}

// memberC returns the armed replica of node c among a, b and c. iteration runs one iteration of it,
// and returns what has happened.
func memberC(t *testing.T) (n *named, r *replica.Replica, iteration func(...transport.Datagram) string) {
	n = &named{members: paxos.Membership{Names: []string{"a", "b", "c"}, Self: 2}}
	r = replica.New(replica.Config{
		Name: "c", Nodes: nodesAt(0, 1, 2, 3), Durability: replica.Async, Journal: notingJournal{f: &n.follower}, PinDir: "bpf",
		Offloads: replica.AllOffloads, DatagramBytes: 1400,
		Members: func(m paxos.Membership) { n.note(strings.Join(m.Names, "")) },
	}, n, &replica.MemoryDisk{}, regrouped{kernel{follower: &n.follower}})
	iteration = func(in ...transport.Datagram) string {
		t.Helper()
		var out post
		n.steps = nil
		if err := r.Step(replica.Instant{}, in, &out); err != nil {
			t.Fatal(err)
		}
		for _, d := range out.sent {
			n.note(fmt.Sprint("to ", d.Addr))
		}
		return strings.Join(n.steps, ", ")
	}
	iteration()
	return n, r, iteration
}

// The kernel would go on sending to the old address.
func TestAChangedAddressArmsTheOffloadAgain(t *testing.T) {
	if got := moveMember(t); got != "" {
		t.Error(got)
	}
}

// moveMember changes the address of a stranger and of a member. It returns what happened, if that
// is wrong.
func moveMember(t *testing.T) string {
	_, r, iteration := memberC(t)
	r.LocateNodes(nil, nodesAt(0, 1, 2, 8))
	if got := iteration(); got != "" {
		return "for a node that is no member: " + got
	}
	r.LocateNodes(nil, nodesAt(9, 1, 2, 8))
	if got := iteration(); got != "fence, append, 2 [10.0.0.9:7000 10.0.0.1:7000 10.0.0.2:7000], arm" {
		return "for a member: " + got
	}
	return ""
}

func TestFramesAndTheOffloadFollowTheMembers(t *testing.T) {
	if got := changeMembers(t); got != "" {
		t.Error(got)
	}
}

// changeMembers lets a replica enter a configuration under another number. It returns what
// happened, if that is wrong.
func changeMembers(t *testing.T) string {
	n, _, iteration := memberC(t)
	n.next = replica.Ready{Fence: true}
	iteration()
	notice := wire.Frame{Header: wire.Header{Kind: wire.KindNotice}}
	n.next = replica.Ready{Arm: true, Members: &paxos.Membership{Epoch: 1, Names: []string{"c", "b", "d"}},
		Send: []paxos.Envelope{{To: 2, Frame: notice}, {To: paxos.Guest, Node: "a", Frame: notice}}}
	if got := iteration(); got != "cbd, 0 [10.0.0.2:7000 10.0.0.1:7000 10.0.0.3:7000], arm, to 10.0.0.3:7000, to 10.0.0.0:7000" {
		return got
	}
	return ""
}

func TestFramesOfKnownNodesAreAdmitted(t *testing.T) {
	later := wire.Epoch(1).First()
	for name, c := range map[string]struct {
		host   int
		header wire.Header
		want   string
	}{
		"a member":                  {1, wire.Header{Kind: wire.KindHeartbeat, Sender: 1}, "from b"},
		"a learner":                 {3, wire.Header{Kind: wire.KindNotice, Sender: paxos.Guest}, "from d"},
		"a later configuration":     {3, wire.Header{Kind: wire.KindHeartbeat, Sender: 4, View: later}, "from d"},
		"a wrong number":            {3, wire.Header{Kind: wire.KindHeartbeat, Sender: 1}, ""},
		"an unknown node":           {7, wire.Header{Kind: wire.KindNotice, Sender: paxos.Guest}, ""},
		"a guest's test of offload": {3, wire.Header{Kind: wire.KindAccept, Sender: paxos.Guest}, ""},
	} {
		_, _, iteration := memberC(t)
		if got := iteration(datagram(t, c.host, wire.Frame{Header: c.header, Body: make([]byte, 8)})); got != c.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func datagram(t *testing.T, host int, f wire.Frame) transport.Datagram {
	var out post
	box := transport.NewOutbox(1400)
	if err := box.Put(at(0, host), &f, wire.Key{}); err != nil || box.Flush(&out) != nil {
		t.Fatal(err)
	}
	return out.sent[0]
}

func TestAReplicaThatHasLeftDoesNothing(t *testing.T) {
	if got := leave(t); got != "" {
		t.Error(got)
	}
}

// leave lets an armed replica leave. It returns what happened, if that is wrong.
func leave(t *testing.T) string {
	n, r, iteration := memberC(t)
	n.next = replica.Ready{Left: true}
	got := []string{iteration(), iteration(datagram(t, 1, wire.Frame{Header: wire.Header{Kind: wire.KindHeartbeat, Sender: 1}}))}
	if !r.Left() || !slices.Equal(got, []string{"fence", ""}) {
		return fmt.Sprint(r.Left(), got)
	}
	return ""
}

func TestAnErasedDiskBeginsAnew(t *testing.T) {
	for _, disk := range []replica.Disk{&replica.MemoryDisk{}, &replica.PromiseFile{Path: t.TempDir() + "/promise"}} {
		entered := paxos.Promise{Cluster: 7, Replica: 4, Incarnation: 9, Formation: paxos.Formation{Epoch: 1}}
		if err := disk.Save(entered); err != nil {
			t.Fatal(err)
		}
		first := paxos.Promise{Cluster: 7, Replica: 1}
		if p, err := replica.Boot(disk, first); err != nil || p.Replica != 4 {
			t.Errorf("%v: with a later number: %+v, %v", disk, p, err)
		}
		if err := replica.Erase(disk); err != nil {
			t.Fatal(err)
		}
		if p, err := replica.Boot(disk, first); err != nil || p.Replica != 1 || p.Incarnation != 1 {
			t.Errorf("%v: after the deletion: %+v, %v", disk, p, err)
		}
	}
}
