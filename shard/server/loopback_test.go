package server

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// The problems of n0, by what the names of three nodes mean on its machine. Nothing is sent.
func TestHostsOnLoopback(t *testing.T) {
	type want struct {
		member   string
		severity admin.Severity
		text     []string
	}
	cases := map[string]*want{
		"127.0.1.1 203.0.113.2 203.0.113.3": {"", admin.Failure,
			[]string{"this node listens at 127.0.1.1:7000, on loopback", "n1 (203.0.113.2), n2 (203.0.113.3)", "the name host0 means 127.0.1.1", "/etc/hosts"}},
		"::1 2001:db8::2 2001:db8::3":         {"", admin.Failure, []string{"listens at [::1]:7000"}},
		"127.0.1.1 unknown 203.0.113.3":       {"", admin.Failure, []string{"elsewhere: n2 (203.0.113.3);"}},
		"203.0.113.1 127.0.1.1 203.0.113.3":   {"n1", admin.Warning, []string{"looks for n1 at 127.0.1.1:7000", "the name host1"}},
		"127.0.0.1 127.0.0.2 127.0.0.3":       nil,
		"203.0.113.1 203.0.113.2 203.0.113.3": nil,
	}
	own, _ := net.InterfaceAddrs()
	for _, a := range own { // nodes of one machine reach each other at all of its addresses
		cases["127.0.1.1 127.0.0.1 "+a.(*net.IPNet).IP.String()] = nil
	}
	for hosts, want := range cases {
		n := &Node{cfg: Config{Name: "n0"}}
		meaning := map[string]string{}
		for i, host := range strings.Fields(hosts) {
			n.cfg.Topology.Nodes = append(n.cfg.Topology.Nodes, topology.Node{Name: fmt.Sprint("n", i), Host: fmt.Sprint("host", i), Port: 7000})
			meaning[fmt.Sprint("host", i)] = host
		}
		n.cfg.LookUp = func(_ context.Context, host string) (netip.Addr, error) { return netip.ParseAddr(meaning[host]) }
		n.entries.init(&n.cfg, nil, &n.problems)
		n.entries.self = n.cfg.Topology.Nodes[0]
		n.entries.begin(gossip.Config{}, metadata.File{Metadata: metadata.New(&n.cfg.Topology)})
		n.entries.resolve(t.Context(), nil)
		var got []admin.Problem
		for _, p := range n.problems.Open() {
			if p.Cause == admin.CauseLoopback {
				got = append(got, p)
			}
		}
		if want == nil && got == nil {
			continue
		}
		if want == nil || len(got) != 1 || got[0].Member != want.member || got[0].Severity != want.severity {
			t.Errorf("%s: %+v, want %+v", hosts, got, want)
			continue
		}
		for _, part := range want.text {
			if !strings.Contains(got[0].Text, part) {
				t.Errorf("%s: %q does not say %q", hosts, got[0].Text, part)
			}
		}
	}
}
