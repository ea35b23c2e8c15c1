package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/txn"
)

// A monitor follows the nodes of its cluster. Each call of Status asks them for the directory, too,
// and the servers of the configuration if no node answers.

// resolve resolves the names of hosts whose addresses are not known, or that were silent in the
// last call.
func (m *Monitor) resolve(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	var all sync.WaitGroup
	for i := range m.nodes {
		if n, node := &m.nodes[i], m.d.known.Topology.Nodes[i]; !n.resolved && n.answer == nil {
			all.Go(func() {
				if addr, err := resolve(ctx, node.Host, node.Port, m.d.family); err == nil {
					n.addr = addr
				}
				if c, ok := m.d.conn.(*transport.ClientConn); ok && n.addr.IsValid() {
					c.AddPort(n.addr, n.addr)
				}
				n.resolved = true
			})
		}
	}
	all.Wait()
}

// resolveServers returns the present addresses of the servers.
func (m *Monitor) resolveServers(ctx context.Context) []wire.Addr {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	first, other, _ := resolveAll(ctx, m.d.cfg.Servers) // the nodes count as silent
	return append(first, other...)
}

// askDirectory asks for the directory. The question has a datagram of its own, because a node
// answers only one question in each.
func (m *Monitor) askDirectory(addrs ...wire.Addr) {
	out := m.d.outbox()
	for _, to := range addrs {
		f := topologyRequest(m.directoryNonce, m.proofs[to], m.d.founding, m.d.digest)
		_ = out.Put(to, &f, m.d.keys.Client) // the question is repeated
	}
	_ = out.Flush(m.d.conn)
}

// readDirectory takes what a datagram says about the directory. It reports whether there are nodes
// to be asked that were not known, or not at this address.
func (m *Monitor) readDirectory(from wire.Addr, frames []wire.Frame) (news bool) {
	for _, f := range frames {
		if prompts(&f) {
			m.d.login.Prompt(m.d.conn, time.Now(), from, f.Chosen)
		}
		switch {
		case f.Kind == wire.KindChallenge && f.Chosen != m.proofs[from]:
			m.proofs[from] = f.Chosen
			m.askDirectory(from)
		case f.Kind != wire.KindTopologyReply || f.View != m.directoryNonce || f.Op == 0:
		case m.d.founding == 0 || uint64(f.Op) == m.d.founding:
			m.heard = true
			if reply, ok := decodeTopology(f.Body); ok && reply.Topology.Cluster == m.d.known.Topology.Cluster {
				if m.d.founding != 0 { // otherwise the first node may have been of another founding
					reply = m.d.known.Merge(&reply)
				}
				m.d.founding, m.d.digest = uint64(f.Op), txn.TopologyDigest(f.Body)
				news = m.setNodes(reply) || news
			}
		}
	}
	return news
}

// setNodes replaces the directory, and keeps the answers of the nodes that are where they were.
func (m *Monitor) setNodes(known txn.TopologyReply) (news bool) {
	nodes := make([]monitored, len(known.Topology.Nodes))
	for i, node := range known.Topology.Nodes {
		same := func(n shard.Node) bool { return n.Name == node.Name && n.Host == node.Host && n.Port == node.Port }
		if j := slices.IndexFunc(m.d.known.Topology.Nodes, same); j >= 0 {
			nodes[i] = m.nodes[j]
		} else {
			nodes[i].reset()
			news = true
		}
	}
	m.nodes, m.d.known = nodes, known
	return news
}
