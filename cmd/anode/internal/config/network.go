package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/topology"
)

const loopback = "127.0.0.1"

// nodeHost reads the host of a node.
func nodeHost(text string) (string, error) {
	host, err := parse.Host(text)
	switch ip, _ := netip.ParseAddr(host); {
	case hosts.Check(ip) != nil:
		return "", hosts.ErrLinkLocal
	case ip.IsMulticast(), host == "255.255.255.255":
		return "", errors.New("this is the address of many hosts: write that of one")
	}
	return host, err
}

// sameHost returns one spelling for the spellings of a host. It does not ask the name service.
func sameHost(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().String()
	}
	if host = strings.TrimSuffix(strings.ToLower(host), "."); host == "localhost" {
		return loopback
	}
	return host
}

// oneFamily returns an error if some hosts are IPv4 addresses and others IPv6 addresses.
func oneFamily(all []string) error {
	example := map[hosts.Family]string{}
	for _, host := range slices.Backward(all) {
		if ip, err := netip.ParseAddr(host); err == nil {
			example[hosts.FamilyOf(ip)] = host
		}
	}
	if len(example) < 2 {
		return nil
	}
	return fmt.Errorf("host %s is IPv4 and host %s is IPv6: %w", example[hosts.IPv4], example[hosts.IPv6], hosts.ErrFamily)
}

// checkHosts checks the hosts of the nodes.
func (f *File) checkHosts(found *findings) {
	var all, local, remote []string
	for _, n := range f.Nodes {
		all = append(all, n.Host)
		_, err := nodeHost(n.Host)
		ip, _ := netip.ParseAddr(sameHost(n.Host))
		switch {
		case n.Host == "": // the topology reports that
		case err != nil:
			found.add("host of node %q is %q: %w", n.Name, n.Host, err)
		case ip.IsUnspecified() && len(f.Nodes) > 1:
			found.add("host of node %q is %s: write the address at which the other nodes reach it", n.Name, n.Host)
		case ip.IsLoopback():
			local = append(local, n.Name)
		case ip.IsValid():
			remote = append(remote, n.Name)
		}
	}
	found.join(oneFamily(all))
	if len(local) > 0 && len(remote) > 0 {
		found.warn("node %q has a loopback address and node %q has not: they reach each other only if they run on one host", local[0], remote[0])
	}
}

// port is a TCP port at which a node listens.
type port struct {
	parse.Address
	node, use string
}

// checkPorts finds ports that are used twice. The topology has checked those of nodes whose hosts
// are written in the same way.
func (f *File) checkPorts(found *findings, c *server.Config, redis string) {
	if len(found.mistakes) > 0 {
		return
	}
	var all []port
	top := Present(c) // after a rebalance, the file does not know all shards
	for _, n := range top.Nodes {
		all = append(all, port{parse.Address{Host: sameHost(n.Host), Port: n.Port}, n.Name, fmt.Sprintf("node %q", n.Name)})
		for _, r := range top.ReplicasOn(n.Name) {
			_, number, _ := top.Endpoint(r)
			all = append(all, port{parse.Address{Host: sameHost(n.Host), Port: number}, n.Name, fmt.Sprintf("shard %d of node %q", r.Group, n.Name)})
		}
	}
	taken := map[parse.Address]port{}
	for _, p := range all {
		other, twice := taken[p.Address]
		if !twice {
			taken[p.Address] = p
			continue
		}
		report := found.add
		if f.stored != nil { // no line of the file can change these ports
			report = found.warn
		}
		report("%s and %s both listen at %s: move the ports of the nodes further apart", other.use, p.use, p)
		break
	}
	self, _ := top.Node(c.Name)
	for _, own := range [][2]string{{"admin", c.Admin.Addr}, {"redis", redis}} {
		a, err := parse.HostPort(own[1], "")
		if err != nil || a.Port == 0 { // it is off, or the system chooses the port
			continue
		}
		p := port{parse.Address{Host: sameHost(a.Host), Port: a.Port}, c.Name, own[0]}
		const twice = "%s is %s, and %s listens at that port, too: choose another one; a node uses its port and one more for each shard"
		if i := slices.IndexFunc(all, func(other port) bool { return p.meets(other, self) }); i >= 0 {
			found.add(twice, p.use, a, all[i].use)
		}
		all = append(all, p)
	}
}

// meets reports whether a port of the node self is the same as another one.
func (p port) meets(other port, self topology.Node) bool {
	everywhere := func(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }
	here := other.node == self.Name || other.Host == sameHost(self.Host)
	return p.Port == other.Port && (p.Host == other.Host || here && (everywhere(p.Host) || everywhere(other.Host)))
}
