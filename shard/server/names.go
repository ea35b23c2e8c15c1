package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// lookUpTime is how long to wait for names. lookUpEvery is how often to look them up again
	// while a node is silent or has no address. After hastyLookUps it is five times as long.
	lookUpTime   = 2 * time.Second
	lookUpEvery  = 200 * time.Millisecond
	hastyLookUps = 50
)

// names has what the name service has said about hosts. Nodes tell each other their addresses, so
// names matter only until two nodes have met.
type names struct {
	resolver hosts.Resolver

	mu    sync.Mutex
	found map[string]hosts.Result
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

func (b *names) result(host string) hosts.Result {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.found[host]
}

// ip returns the address of a host. It is invalid if the address is not known.
func (b *names) ip(host string) netip.Addr { return b.result(host).Addr }

// lookUp resolves the hosts of nodes, at the same time. A host keeps its last address if that
// fails, and the host own in any case. One goroutine at a time calls it.
func (b *names) lookUp(ctx context.Context, nodes []topology.Node, own string) {
	ctx, cancel := context.WithTimeout(ctx, lookUpTime)
	defer cancel()
	var all []string
	for _, node := range nodes {
		if !slices.Contains(all, node.Host) && (node.Host != own || !b.ip(own).IsValid()) {
			all = append(all, node.Host)
		}
	}
	results := b.resolver.Resolve(ctx, all)
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, host := range all {
		if results[i].Err == nil || !b.found[host].Addr.IsValid() {
			b.found[host] = results[i]
		}
	}
}

// ownAddr returns the address of the node's base port. It does not change once it is valid.
func (f *entries) ownAddr() wire.Addr {
	return netip.AddrPortFrom(f.names.ip(f.self.Host), f.self.Port)
}

// seeds returns where the configuration expects other nodes. They are asked while a node is silent.
func (c *Config) seeds() (seeds []topology.Node) {
	for _, server := range c.servers() {
		host, port, _ := remote.Split(server) // [Config.setDefaults] has checked it
		seeds = append(seeds, topology.Node{Host: host, Port: port})
	}
	return seeds
}

// resolve looks up the node's own host, those of the configuration, and those of nodes that are
// silent or have no address. It reports those that it cannot resolve, and returns whether the node
// knows all addresses.
func (f *entries) resolve(ctx context.Context, silent []topology.Node) (all bool) {
	f.names.lookUp(ctx, append(f.cfg.seeds(), f.self), f.self.Host) // these choose the family
	v := f.view()
	for _, entry := range v.Metadata.Nodes {
		if !entry.Removed && !entry.Displaced && (!entry.IP.IsValid() || f.names.result(entry.Host).Err != nil) {
			silent = append(silent, entry.Node())
		}
	}
	f.names.lookUp(ctx, slices.DeleteFunc(silent, func(node topology.Node) bool {
		return slices.ContainsFunc(f.cfg.seeds(), func(seed topology.Node) bool { return seed.Host == node.Host })
	}), f.self.Host)
	f.save()
	all, _ = f.reportNames()
	return all
}

// reportNames reports the names that cannot be resolved. It returns whether the node knows all
// addresses, and whether a name has failed.
func (f *entries) reportNames() (all, failed bool) {
	v := f.view()
	all = f.ownAddr().IsValid()
	for _, entry := range v.Metadata.Nodes {
		node, listed := v.Topology.Node(entry.Name)
		if entry.Name == f.cfg.Name {
			node = f.self
		}
		err, located := f.names.result(node.Host).Err, v.Bases[entry.Name].IsValid()
		all, failed = all && (located || !listed || entry.Displaced), failed || err != nil
		f.reportName(entry.Name, node.Host, located, err)
	}
	f.reportLoopback()
	return all, failed
}

// reportName reports that the host of a node cannot be resolved, or that it now can.
func (f *entries) reportName(name, host string, located bool, err error) {
	p := admin.Problem{Cause: admin.CauseUnresolved, Severity: admin.Warning, Member: name, Resolved: fmt.Sprintf("the name %s is resolved, or no longer needed", host)}
	const repair = "repair the name service, or start the container that has the name"
	switch {
	case err == nil:
		f.problems.Remove(p)
		return
	case errors.Is(err, hosts.ErrFamily) || errors.Is(err, hosts.ErrLinkLocal):
		p.Text = fmt.Sprintf("the host %s of %s cannot be used: %v; correct the name service, or write addresses in the configuration", host, name, err)
	case name == f.cfg.Name:
		p.Text = fmt.Sprintf("the name %s of this node cannot be resolved (%v): it cannot open its ports, and tries again; repair the name service, or "+
			"write an address in the configuration", host, err)
	case located:
		p.Text = fmt.Sprintf("the name %s cannot be resolved (%v): this node uses the last address of %s, but clients may not find it; %s", host, err, name, repair)
	default:
		p.Text = fmt.Sprintf("the name %s cannot be resolved (%v): until it can, this node does without %s; %s", host, err, name, repair)
	}
	if name == f.cfg.Name {
		p.Severity = admin.Failure
	}
	f.problems.Add(p)
}

// keepNames resolves names again while that may help, until the node stops. With late, it opens
// the offload when all addresses are known.
func (n *Node) keepNames(run context.Context, late bool) {
	for tries := 0; wait.Sleep(run, lookUpEvery); {
		var silent []topology.Node
		for _, p := range n.entries.peers() {
			if p.Missed > 1 && !p.Caller {
				silent = append(silent, p.Node)
			}
		}
		all, failed := n.entries.reportNames()
		if tries++; all && !failed && len(silent) == 0 {
			tries = 0
		} else if tries <= hastyLookUps || tries%5 == 0 {
			all = n.entries.resolve(run, silent)
		}
		if late && all && wait.Closed(n.loaded) && run.Err() == nil {
			late = false
			n.wg.Go(func() { n.openOffloadLate(run) })
		}
	}
}

// awaitOwnName waits until the node knows its own address. It returns false if the node is
// stopped before.
func (f *entries) awaitOwnName(run context.Context) bool {
	for !f.ownAddr().IsValid() {
		if !wait.Sleep(run, lookUpEvery/4) {
			return false
		}
	}
	f.save() // for the view
	return true
}

// reportLoopback reports nodes whose host is a loopback address here, while other nodes are on
// other machines. Debian and Ubuntu cause that: they give the machine's own name the address
// 127.0.1.1 in /etc/hosts.
func (f *entries) reportLoopback() {
	v := f.view()
	nodes := v.Topology.Nodes
	var remote []string
	known, loopback := 0, slices.ContainsFunc(nodes, func(node topology.Node) bool { return v.Bases[node.Name].Addr().IsLoopback() })
	for _, node := range nodes {
		if ip := v.Bases[node.Name].Addr(); ip.IsValid() {
			known++
			if loopback && !ofThisMachine(ip) {
				remote = append(remote, fmt.Sprintf("%s (%v)", node.Name, ip))
			}
		}
	}
	for _, node := range nodes {
		p := admin.Problem{Cause: admin.CauseLoopback, Severity: admin.Warning}
		who, at := "this node listens at", v.Bases[node.Name]
		if node.Name != f.cfg.Name {
			p.Member, who = node.Name, "this node looks for "+node.Name+" at"
		} else if len(remote) == known-1 {
			p.Severity = admin.Failure // no other node can reach it
		}
		if len(remote) == 0 || !at.Addr().IsLoopback() {
			f.problems.Remove(p)
			continue
		}
		fix := "write"
		if _, err := netip.ParseAddr(node.Host); err != nil {
			fix = fmt.Sprintf("on this machine the name %s means %v: correct that in /etc/hosts or in the name service, or write", node.Host, at.Addr())
		}
		p.Text = fmt.Sprintf("%s %v, on loopback, which other machines cannot reach, and there are nodes elsewhere: %s; %s the address of "+
			"the host of %s in the configuration files; then restart this node", who, at, strings.Join(remote, ", "), fix, node.Name)
		f.problems.Add(p)
	}
}

// ofThisMachine reports whether an address is one of this machine's.
func ofThisMachine(ip netip.Addr) bool {
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	own, _ := net.InterfaceAddrs() // without the list, all other addresses count as remote
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == ip.WithZone("")
	})
}
