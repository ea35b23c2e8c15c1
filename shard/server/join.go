package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// defaultPort is the base port of a node that joins without an address.
	defaultPort = 7000
	// joinPatience is how long a node asks before it logs why it cannot join yet.
	joinPatience = 2 * time.Second
	// checkPatience is how long a node that is alone in its cluster asks the nodes in join.
	checkPatience = 500 * time.Millisecond
)

// servers returns the addresses of other nodes that the configuration has.
func (c *Config) servers() []string {
	all := slices.Clone(c.Join)
	for _, n := range c.Topology.Nodes {
		if n.Name != c.Name {
			all = append(all, net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))))
		}
	}
	return all
}

// findSelf returns the node's own address: the configured one, or else the last one, or else that
// from which this machine reaches the cluster.
func (f *entries) findSelf(ctx context.Context, file *metadata.File) (self topology.Node, err error) {
	self.Name = f.cfg.Name
	if f.cfg.Address != "" {
		self.Host, self.Port, err = remote.Split(f.cfg.Address)
		return self, err
	}
	if listed, ok := f.cfg.Topology.Node(self.Name); ok {
		return listed, nil
	}
	self.Port = defaultPort
	if last, ok := file.Metadata.Node(self.Name); ok && file.Name != "" {
		self.Host, self.Port = last.Host, last.Port
		if ip, err := netip.ParseAddr(last.Host); err != nil || ofThisMachine(ip) || len(f.cfg.Join) == 0 {
			return self, nil
		}
	}
	if len(f.cfg.Join) == 0 {
		return self, fmt.Errorf("node %q is not in the topology: add it there, or start this node under one of its names; a new node needs join or address", self.Name)
	}
	for _, server := range f.cfg.Join {
		var conn net.Conn
		if conn, err = new(net.Dialer).DialContext(ctx, "udp", server); err == nil { // this sends nothing
			self.Host = conn.LocalAddr().(*net.UDPAddr).IP.String()
			return self, conn.Close()
		}
	}
	return self, fmt.Errorf("find the address from which this machine reaches the cluster: %w: check join, or set address", err)
}

// read asks servers for the metadata.
func (f *entries) read(ctx context.Context, servers []string, patience time.Duration) (remote.State, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return remote.Cluster{Servers: servers, Keys: f.cfg.Keys, LookUp: f.cfg.resolver().LookUp}.Read(ctx)
}

// join asks the other nodes of the configuration for the metadata, until one gives it.
func (f *entries) join(ctx context.Context) (metadata.Metadata, error) {
	servers := f.cfg.servers()
	if len(servers) == 0 {
		return metadata.Metadata{}, errors.New("the data directory is empty, and the configuration names no cluster: set join to the address of a running node")
	}
	var logged time.Time
	var endpoint joinEndpoint
	defer endpoint.close()
	for {
		state, err := f.read(ctx, servers, joinPatience)
		if err == nil && f.cfg.Joining != nil {
			if err := f.cfg.Joining(ctx, servers); err != nil {
				return state.Metadata, err
			}
		}
		switch got := state.Metadata; {
		case ctx.Err() != nil:
			return got, ctx.Err()
		case err == nil && f.cfg.Encryption < state.Encryption:
			return got, &remote.WeakerError{Own: f.cfg.Encryption, Cluster: state.Encryption}
		case err == nil:
			return got, f.checkCluster(ctx, &got)
		case errors.Is(err, remote.ErrNoAnswer):
			err = fmt.Errorf("%w; a node that was started without an address listens on loopback only: restart it with --address HOST:PORT, "+
				"where HOST is its address in the network", err)
		}
		if time.Since(logged) > 5*joinPatience {
			logged = time.Now()
			f.cfg.Log.Warn("the node cannot join the cluster yet, and tries again", "error", err)
		}
		if err := endpoint.report(ctx, f.cfg, f.self.Host, err); err != nil {
			return state.Metadata, err
		}
		wait.Sleep(ctx, lookUpEvery)
	}
}

// settleMode lets [Config.Joining] decide about a provisional mode, when the node has its name.
// Until then the node could not tell a new cluster from one whose other nodes are down.
func (f *entries) settleMode(run context.Context) error {
	if f.cfg.Joining == nil {
		return nil
	}
	var servers []string
	if s := f.standing(); s.Recalled || !s.BootstrapNode {
		for _, node := range f.view().Topology.Nodes {
			servers = append(servers, net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port))))
		}
	}
	if err := f.cfg.Joining(run, servers); run.Err() == nil { // a stop is no failure
		return err
	}
	return nil
}

// checkCluster returns why the node cannot be part of a cluster, or nil.
func (f *entries) checkCluster(ctx context.Context, got *metadata.Metadata) error {
	if own := f.cfg.Topology.Cluster; own != 0 && own != got.Cluster {
		return fmt.Errorf("the nodes that have answered belong to cluster %d, and the configuration says cluster %d: correct join or cluster", got.Cluster, own)
	}
	if err := got.CheckNew(f.cfg.Name, f.cfg.Zone); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookUpTime)
	defer cancel()
	resolver := f.cfg.resolver()
	own := resolver.Resolve(ctx, []string{f.self.Host})[0].Addr
	for _, other := range got.Nodes {
		if own.IsLoopback() && other.Name != f.cfg.Name && !other.Removed && other.IP.IsValid() && !ofThisMachine(other.IP) {
			return printable.Errorf("this node would listen at %v, on loopback, where node %s at %v cannot reach it: set address to that of this machine in the network",
				own, other.Name, other.IP)
		}
	}
	return nil
}

// checkJoin refuses a node that is a cluster of its own, and is told to join another one. Other
// nodes ask the addresses in join while some node is silent.
func (f *entries) checkJoin(ctx context.Context, stored *metadata.Metadata) error {
	if len(f.cfg.Join) == 0 || len(stored.Topology().Nodes) > 1 {
		return nil
	}
	switch got, err := f.read(ctx, f.cfg.Join, checkPatience); {
	case err != nil:
		f.cfg.Log.Warn("the node does not join: its data directory has a cluster of which it is the only node, and it goes on with that", "error", err)
	case got.Metadata.Bootstrap != stored.Bootstrap:
		return fmt.Errorf("%s has a cluster of its own, and cannot join that of %s: name an empty data directory; `anode dump` and `anode restore` copy keys",
			f.cfg.dataPath(), strings.Join(f.cfg.Join, ", "))
	}
	return nil
}
