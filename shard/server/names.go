package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
)

const (
	// lookUpTime is how long to wait for names, and lookUpEvery how often to retry those that could
	// not be resolved.
	lookUpTime  = 2 * time.Second
	lookUpEvery = time.Second
)

// names has the addresses of the hosts of a cluster, by their names in the configuration. A host
// whose name cannot be resolved has no valid address.
type names struct {
	resolver hosts.Resolver

	mu  sync.Mutex
	ips map[string]netip.Addr
}

// resolver returns the resolver of a node, which uses [Config.LookUp] if that is set.
func (c *Config) resolver() hosts.Resolver {
	lookUp := c.LookUp
	if lookUp == nil {
		return hosts.Resolver{}
	}
	return hosts.Resolver{LookUp: func(ctx context.Context, _, host string) ([]netip.Addr, error) {
		ip, err := lookUp(ctx, host)
		return []netip.Addr{ip}, err
	}}
}

// ip returns the address of a host. It is invalid if the address is not known.
func (b *names) ip(host string) netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ips[host]
}

// addr returns the address of a node's base port.
func (b *names) addr(node shard.Node) wire.Addr {
	return netip.AddrPortFrom(b.ip(node.Host), node.Port)
}

// replicas returns the addresses of all replicas, by group and index. Those of other groups are
// needed too, because the participants of a transaction ask each other.
func (n *Node) replicas() [][]wire.Addr {
	t := &n.cfg.Topology
	groups := make([][]wire.Addr, len(t.Groups))
	for g := range groups {
		groups[g] = make([]wire.Addr, t.Replicas(shard.ID(g)))
		for r := range groups[g] {
			host, port, _ := t.Endpoint(shard.ReplicaRef{Group: shard.ID(g), Replica: uint16(r)})
			groups[g][r] = netip.AddrPortFrom(n.names.ip(host), port)
		}
	}
	return groups
}

// resolve looks up all hosts whose address is not known, at the same time, and reports those that
// it cannot resolve. It returns whether all addresses are known.
func (n *Node) resolve(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, lookUpTime)
	defer cancel()
	nodes := map[string][]string{} // by host, of those that are not known
	for _, node := range n.cfg.Topology.Nodes {
		if !n.names.ip(node.Host).IsValid() {
			nodes[node.Host] = append(nodes[node.Host], node.Name)
		}
	}
	unknown, all := slices.Sorted(maps.Keys(nodes)), true
	for i, found := range n.names.resolver.Resolve(ctx, unknown) {
		host := unknown[i]
		n.names.mu.Lock()
		n.names.ips[host] = found.Addr
		n.names.mu.Unlock()
		n.reportName(host, nodes[host], found.Err)
		all = all && found.Err == nil
	}
	n.reportLoopback()
	return all
}

// reportName reports that a name cannot be resolved, or that it now can.
func (n *Node) reportName(host string, nodes []string, err error) {
	p := admin.Problem{Cause: admin.CauseUnresolved, Severity: admin.Warning, Member: nodes[0], Resolved: fmt.Sprintf("the name %s is resolved", host)}
	if err == nil {
		n.Solved(p)
		return
	}
	p.Text = fmt.Sprintf("the name %s cannot be resolved (%v): until it can, this node does without %s; repair the name service, or start the container "+
		"that has the name", host, err, strings.Join(nodes, ", "))
	if slices.Contains(nodes, n.cfg.Name) {
		p.Severity = admin.Failure
		p.Text = fmt.Sprintf("the name %s of this node cannot be resolved (%v): it cannot open its ports, and tries again; repair the name service, or "+
			"write an address in the configuration", host, err)
	}
	if errors.Is(err, hosts.ErrFamily) || errors.Is(err, hosts.ErrLinkLocal) {
		p.Text = fmt.Sprintf("the host %s of %s cannot be used: %v; correct the name service, or write addresses in the configuration",
			host, strings.Join(nodes, ", "), err)
	}
	n.Report(p)
}

// awaitNames retries until all names are resolved and the replicas know all addresses. Then it
// opens the offload, which needs the addresses.
func (n *Node) awaitNames(run context.Context) {
	tick := time.Tick(lookUpEvery)
	for all := false; !all; {
		if !wait.For(run, tick) {
			return
		}
		all = n.resolve(run)
		for _, s := range n.hosted.all() {
			err := s.do(run, func(r *replica.Replica) { r.Locate(n.partners()) })
			all = all && err == nil // a replica that has not started gets the addresses later
		}
	}
	n.openOffloadLate(run)
}

// awaitOwnName waits until the node knows its own address. It returns false if the node is
// stopped before.
func (n *Node) awaitOwnName(run context.Context) bool {
	self, _ := n.cfg.Topology.Node(n.cfg.Name)
	for !n.names.addr(self).IsValid() {
		if !wait.Sleep(run, lookUpEvery/10) {
			return false
		}
	}
	return true
}
