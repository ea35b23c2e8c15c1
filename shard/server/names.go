package server

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/directory/remote"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
)

const (
	// lookUpTime is how long to wait for names. lookUpEvery is how often to look them up again
	// while a node is silent or has no address. After hastyLookUps it is five times as long.
	lookUpTime   = 2 * time.Second
	lookUpEvery  = 200 * time.Millisecond
	hastyLookUps = 50
)

// names has what the name service has said about hosts. Nodes tell each other their addresses, so
// names matter only until two nodes have met, and for nodes of earlier versions.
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

// addr returns the address of a node's base port, by the name of its host.
func (b *names) addr(node shard.Node) wire.Addr {
	return netip.AddrPortFrom(b.ip(node.Host), node.Port)
}

// lookUp resolves the hosts of nodes, at the same time. A host keeps its last address if that
// fails, and the host own in any case. One goroutine at a time calls it.
func (b *names) lookUp(ctx context.Context, nodes []shard.Node, own string) {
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
func (n *Node) ownAddr() wire.Addr { return n.names.addr(n.self) }

// locate returns the address of the node that a fact names.
func (n *Node) locate(fact directory.Node) wire.Addr {
	if fact.IP.IsValid() {
		return fact.Addr()
	}
	return n.names.addr(fact.Node())
}

// seeds returns where the configuration expects other nodes. They are asked while a node is silent.
func (c *Config) seeds() (seeds []shard.Node) {
	for _, server := range c.servers() {
		host, port, _ := remote.Split(server) // [Config.setDefaults] has checked it
		seeds = append(seeds, shard.Node{Host: host, Port: port})
	}
	return seeds
}

// resolve looks up the node's own host, those of the configuration, and those of nodes that are
// silent or have no address. It reports those that it cannot resolve, and returns whether the node
// knows all addresses.
func (n *Node) resolve(ctx context.Context, silent []shard.Node) (all bool) {
	n.names.lookUp(ctx, append(n.cfg.seeds(), n.self), n.self.Host) // these choose the family
	v := n.view()
	for _, fact := range v.directory.Nodes {
		if !fact.Removed && !fact.Displaced && (!fact.IP.IsValid() || n.names.result(fact.Host).Err != nil) {
			silent = append(silent, fact.Node())
		}
	}
	n.names.lookUp(ctx, slices.DeleteFunc(silent, func(node shard.Node) bool {
		return slices.ContainsFunc(n.cfg.seeds(), func(seed shard.Node) bool { return seed.Host == node.Host })
	}), n.self.Host)
	n.saveDirectory()
	all, _ = n.reportNames()
	return all
}

// reportNames reports the names that cannot be resolved. It returns whether the node knows all
// addresses, and whether a name has failed.
func (n *Node) reportNames() (all, failed bool) {
	v := n.view()
	all = n.ownAddr().IsValid()
	for _, fact := range v.directory.Nodes {
		node, listed := v.topology.Node(fact.Name)
		if fact.Name == n.cfg.Name {
			node = n.self
		}
		err, located := n.names.result(node.Host).Err, v.bases[fact.Name].IsValid()
		all, failed = all && (located || !listed || fact.Displaced), failed || err != nil
		n.reportName(fact.Name, node.Host, located, err)
	}
	n.reportLoopback()
	return all, failed
}

// reportName reports that the host of a node cannot be resolved, or that it now can.
func (n *Node) reportName(name, host string, located bool, err error) {
	p := admin.Problem{Cause: admin.CauseUnresolved, Severity: admin.Warning, Member: name, Resolved: fmt.Sprintf("the name %s is resolved, or no longer needed", host)}
	const repair = "repair the name service, or start the container that has the name"
	switch {
	case err == nil:
		n.Solved(p)
		return
	case errors.Is(err, hosts.ErrFamily) || errors.Is(err, hosts.ErrLinkLocal):
		p.Text = fmt.Sprintf("the host %s of %s cannot be used: %v; correct the name service, or write addresses in the configuration", host, name, err)
	case name == n.cfg.Name:
		p.Text = fmt.Sprintf("the name %s of this node cannot be resolved (%v): it cannot open its ports, and tries again; repair the name service, or "+
			"write an address in the configuration", host, err)
	case located:
		p.Text = fmt.Sprintf("the name %s cannot be resolved (%v): this node uses the last address of %s, but clients may not find it; %s", host, err, name, repair)
	default:
		p.Text = fmt.Sprintf("the name %s cannot be resolved (%v): until it can, this node does without %s; %s", host, err, name, repair)
	}
	if name == n.cfg.Name {
		p.Severity = admin.Failure
	}
	n.Report(p)
}

// keepNames resolves names again while that may help, until the node stops. With late, it opens
// the offload when all addresses are known.
func (n *Node) keepNames(run context.Context, late bool) {
	for tries := 0; wait.Sleep(run, lookUpEvery); {
		var silent []shard.Node
		if d := n.discovery.Load(); d != nil {
			silent = d.silent()
		}
		all, failed := n.reportNames()
		if tries++; all && !failed && len(silent) == 0 {
			tries = 0
		} else if tries <= hastyLookUps || tries%5 == 0 {
			all = n.resolve(run, silent)
		}
		if late && all && wait.Closed(n.loaded) && run.Err() == nil {
			late = false
			n.wg.Go(func() { n.openOffloadLate(run) })
		}
	}
}

// awaitOwnName waits until the node knows its own address. It returns false if the node is
// stopped before.
func (n *Node) awaitOwnName(run context.Context) bool {
	for !n.ownAddr().IsValid() {
		if !wait.Sleep(run, lookUpEvery/4) {
			return false
		}
	}
	n.saveDirectory() // for the view
	return true
}
