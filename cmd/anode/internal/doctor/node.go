package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/cmd/anode/internal/adminclient"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/server"
)

// lookupTimeout limits how long to resolve names and to wait for a running node.
const lookupTimeout = 2 * time.Second

// TargetOf returns what to check for a node with this configuration.
func TargetOf(ctx context.Context, c server.Config) (t Target, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	t.Node = &Node{DataDir: c.DataDir, Durability: c.Durability, Replicas: len(c.Topology.ReplicasOn(c.Name)), Open: c.Keys.Open(), BatchBytes: c.Limits.BatchBytes, DatagramBytes: c.DatagramBytes}
	t.Node.Encryption = c.Encryption
	if c.Offload != offload.Off {
		t.Node.BPFDir, t.Node.NativeXDP = c.BPFDir, c.NativeXDP
	}
	var names []string
	for _, n := range c.Topology.Nodes {
		names = append(names, n.Host)
	}
	found := new(hosts.Resolver).Resolve(ctx, names)
	for i, n := range c.Topology.Nodes {
		addr, err := found[i].Addr, found[i].Err
		if err != nil {
			return t, fmt.Errorf("resolve the host of node %s: %w", n.Name, err)
		}
		if n.Name != c.Name {
			t.Members, t.Bases = append(t.Members, addr), append(t.Bases, netip.AddrPortFrom(addr, n.Port))
			continue
		}
		t.Ports = append(t.Ports, netip.AddrPortFrom(addr, n.Port))
		for _, s := range c.Topology.ReplicasOn(n.Name) {
			if _, port, ok := c.Topology.Endpoint(s); ok {
				t.Ports = append(t.Ports, netip.AddrPortFrom(addr, port))
			}
		}
		i, err := bpf.InterfaceOf(t.Ports[0])
		if err != nil {
			return t, fmt.Errorf("node %s has the address %v: %w\nHint: run the command on the host of the node, or set --node to the node of this host", n.Name, addr, err)
		}
		t.Device = i.Name
	}
	t.Device = routedDevice(&t, route)
	if c.Admin.Addr != "" {
		_, err := adminclient.New(c.Admin.Addr).Live(ctx)
		t.Running = err == nil
	}
	return t, nil
}
