package server

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/topology"
)

// All ports of a node that accept no TCP connections are reported as one problem. It ends when the
// last port works again.
func TestBlockedPortsOfANodeAreOneProblem(t *testing.T) {
	first, second, other := netip.MustParseAddrPort("10.0.0.2:7001"), netip.MustParseAddrPort("10.0.0.2:7002"), netip.MustParseAddrPort("10.0.0.3:7001")
	n := newNode(Config{}, nil)
	n.entries.latest.Store(&gossip.View{
		Topology: topology.Topology{Groups: []topology.Shard{{Members: []string{"n1", "n2"}}, {Members: []string{"n1"}}}},
		Bases:    map[string]netip.AddrPort{"n1": netip.AddrPortFrom(first.Addr(), 7000), "n2": netip.AddrPortFrom(other.Addr(), 7000)},
	})
	expect := func(members ...string) []admin.Problem {
		t.Helper()
		all := n.problems.Open()
		slices.SortFunc(all, func(a, b admin.Problem) int { return strings.Compare(a.Member, b.Member) })
		if len(all) != len(members) {
			t.Fatalf("%+v, want problems with %v", all, members)
		}
		for i := range all {
			if all[i].Cause != admin.CauseTCPBlocked || all[i].Severity != admin.Warning || all[i].Member != members[i] {
				t.Errorf("%+v, want one with %s", all[i], members[i])
			}
		}
		return all
	}
	why := errors.New("connection refused")
	n.blocked.set(nodeAt(n.view(), first), first, why)
	n.blocked.set(nodeAt(n.view(), second), second, why)
	if text := expect("n1")[0].Text; !strings.Contains(text, "10.0.0.2:7001, 10.0.0.2:7002") || !strings.Contains(text, "refused") {
		t.Error(text)
	}
	n.blocked.set(nodeAt(n.view(), other), other, why)
	n.blocked.set(nodeAt(n.view(), first), first, nil)
	if text := expect("n1", "n2")[0].Text; strings.Contains(text, "7001") {
		t.Error(text)
	}
	n.blocked.set(nodeAt(n.view(), second), second, nil)
	expect("n2")
	n.blocked.set(nodeAt(n.view(), other), other, nil)
	expect()
}
