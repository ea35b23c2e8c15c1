package conn

import (
	"testing"

	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
)

func TestFamilyOfTheNodes(t *testing.T) {
	tunnels := transport.OpenTCP(wire.Keys{})
	defer tunnels.Close()
	for name, c := range map[string]struct {
		host   string
		conn   transport.Conn
		byIPv6 bool
		want   hosts.Family
	}{
		"an address decides":         {"fd00::1", nil, false, hosts.IPv6},
		"also behind a proxy":        {"10.0.0.1", nil, true, hosts.IPv4},
		"a name, answered over IPv4": {"localhost", nil, false, hosts.IPv4},
		"a name, answered over IPv6": {"localhost", nil, true, hosts.IPv6},
		"a tunnel and no name known": {"no..name", tunnels, true, hosts.IPv6},
	} {
		d := &Discovery{Socket: c.conn, answeredByIPv6: c.byIPv6, Known: txn.TopologyReply{Topology: topology.Topology{Nodes: []topology.Node{{Host: c.host}}}}}
		if got := d.findFamily(t.Context()); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
