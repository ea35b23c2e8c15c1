package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/topology"
)

// Errors of nodes in a [ClusterStatus].
var (
	// ErrSilent means that a node does not answer.
	ErrSilent = errors.New("no answer")
	// ErrOldVersion is never returned, because all supported nodes report their status.
	ErrOldVersion = errors.New("runs an older version of anode, which does not report its status to clients")
)

// Monitor asks the nodes of a cluster for their status. It needs no shard that serves, and works
// while the cluster waits for its first start. Create it with [OpenMonitor]. It is safe for
// concurrent use.
type Monitor struct {
	mu      sync.Mutex
	d       *conn.Discovery
	servers []string    // of the configuration
	nodes   []monitored // as in the topology
	nonce   wire.View   // of the last question
	// metadataNonce is that of the questions for the metadata in the present call. heard: one of
	// them was answered.
	metadataNonce wire.View
	heard         bool
}

// monitored is what the monitor knows about a node.
type monitored struct {
	addr     wire.Addr // of the base port; invalid if its name could not be resolved
	resolved bool      // that was tried, and the node has not been silent since

	answer  *NodeStatus // of the present call
	parts   map[wire.View]*status.Collector
	refused bool // the node was asked too often
}

// ClusterStatus is the answer of [Monitor.Status].
type ClusterStatus struct {
	Topology Topology
	Nodes    []NodeStatus // as in the topology
}

// NodeStatus is what a node has reported, or why there is no report.
type NodeStatus struct {
	*status.Node
	Err error
}

// OpenMonitor finds the nodes of a cluster. One of the servers must answer before the context ends,
// or within 5 s if it has no deadline.
func OpenMonitor(ctx context.Context, cfg Config) (*Monitor, error) {
	d, err := cfg.discover(ctx, true)
	if err != nil {
		return nil, err
	}
	return &Monitor{d: d, servers: cfg.Servers, nodes: make([]monitored, len(d.Known.Topology.Nodes)), nonce: d.Nonce, metadataNonce: ^d.Nonce}, nil
}

// Close closes the monitor.
func (m *Monitor) Close() error { return m.d.Socket.Close() }

// Status asks all nodes at the same time. A node that does not answer within half a second counts
// as silent. The topology is the latest that the nodes know. Status fails only if the monitor is
// closed, its credential is revoked, or the context ends.
func (m *Monitor) Status(ctx context.Context) (ClusterStatus, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	stop := m.d.Env().AfterFunc(ctx, m.d.Socket.Wake)
	defer stop()
	for i := range m.nodes {
		m.nodes[i].reset()
	}
	m.resolve(ctx)
	m.metadataNonce, m.heard = m.metadataNonce+1, false
	var servers []wire.Addr
	in := make([]transport.Datagram, conn.RecvBatch)
	limit, askAt := m.d.Env().Now().Add(times.StatusWait), time.Time{}
	dialed := m.d.Socket.Stats().Stream.Dialed
	for first := true; slices.ContainsFunc(m.nodes, monitored.awaited) && m.d.Env().Now().Before(limit); {
		if now := m.d.Env().Now(); !now.Before(askAt) {
			if err := m.ask(); err != nil {
				return ClusterStatus{}, err
			}
			if !first && !m.heard && m.d.Bootstrap != 0 {
				if servers == nil {
					servers = m.resolveServers(ctx)
					limit = limit.Add(m.d.Env().Since(now))
				}
				m.askMetadata(servers...)
			}
			first, askAt = false, m.d.Env().Now().Add(times.DiscoveryRetry)
		}
		n, err := m.d.Socket.Recv(in, env.Until(m.d.Env(), askAt))
		switch {
		case ctx.Err() != nil:
			return ClusterStatus{}, newError("status", "", contextKind(ctx.Err()), nil)
		case err != nil:
			return ClusterStatus{}, newError("status", "", ErrClosed, err)
		}
		// Time in which this process has not run is no silence of a node.
		limit = limit.Add(max(0, m.d.Env().Since(askAt)))
		for i := range in[:n] {
			a := m.d.Base.Read(&in[i])
			if errors.Is(a.Err, login.ErrRevoked) {
				return ClusterStatus{}, newError("status", "", ErrDenied, a.Err)
			}
			news, refused := m.receive(&a)
			if news {
				m.resolve(ctx)
				limit, askAt = m.d.Env().Now().Add(max(times.StatusWait, env.Until(m.d.Env(), limit))), time.Time{}
			}
			if refused {
				limit = m.d.Env().Now().Add(times.BusyWait)
			}
		}
		// The handshakes of TCP take three round trips. They prolong the wait once.
		if m.d.Socket.Stats().Stream.Dialed > dialed {
			limit, dialed = limit.Add(times.StatusWait), math.MaxUint64
		}
	}
	out := ClusterStatus{Topology: m.d.Known.Topology}
	for i := range m.nodes {
		out.Nodes = append(out.Nodes, m.nodes[i].result())
	}
	return out, nil
}

func (n *monitored) result() NodeStatus {
	switch {
	case n.answer != nil:
		return *n.answer
	case !n.addr.IsValid():
		return NodeStatus{Err: fmt.Errorf("%w: the name of its host cannot be resolved", ErrSilent)}
	case n.refused:
		return NodeStatus{Err: errors.New("is asked for its status too often: try again in a second")}
	}
	return NodeStatus{Err: ErrSilent}
}

// awaited reports whether an answer can still come.
func (n monitored) awaited() bool { return n.answer == nil && n.addr.IsValid() }

// reset forgets the answer of the last call.
func (n *monitored) reset() {
	n.resolved = n.resolved && n.answer != nil
	n.answer, n.refused, n.parts = nil, false, map[wire.View]*status.Collector{}
}

// ask requests the status and the metadata from the nodes that have not answered.
func (m *Monitor) ask() error {
	m.nonce++
	for i := range m.nodes {
		n := &m.nodes[i]
		if !n.awaited() {
			continue
		}
		m.askMetadata(n.addr)
		// A node of another address family is silent.
		if err := m.askStatus(n); err != nil && !errors.Is(err, transport.ErrAddress) {
			return err
		}
	}
	return nil
}

func (m *Monitor) askStatus(n *monitored) error {
	n.parts[m.nonce] = &status.Collector{}
	f := conn.TopologyRequest(m.nonce, 0, 0)
	f.Kind, f.Body = wire.KindStatus, status.RequestBody.Append(nil, &status.Request{})
	return m.d.Base.Ask(n.addr, f)
}

// receive takes an answer. It reports whether the nodes are to be asked again at once, and whether
// one has refused because it was asked too often.
func (m *Monitor) receive(a *baseport.Answer) (news, refused bool) {
	if a.LoggedIn {
		return true, false
	}
	if a.Again {
		m.askMetadata(a.From)
	}
	news = m.readMetadata(a.Frames)
	for i := range m.nodes {
		switch n := &m.nodes[i]; {
		case n.addr != a.From || n.answer != nil:
		case a.Again:
			_ = m.askStatus(n) // the question is retransmitted
		default:
			refused = n.read(m.d.Known.Topology.Nodes[i].Name, a.Frames) || refused
		}
	}
	return news, refused
}

func (n *monitored) read(name string, frames []wire.Frame) (refused bool) {
	for _, f := range frames {
		parts := n.parts[f.View]
		if parts == nil || f.Kind != wire.KindStatusReply {
			continue
		}
		refused = n.take(parts, f.Body) || refused
		if a := n.answer; a != nil && a.Node != nil && a.Name != name {
			n.answer, n.resolved = &NodeStatus{Err: printable.Errorf("%w: node %s has its address", ErrSilent, a.Name)}, false
		}
	}
	return refused
}

// take takes a part of the status.
func (n *monitored) take(parts *status.Collector, body []byte) (refused bool) {
	var r status.Reply
	err := status.ReplyBody.Decode(body, &r)
	if err == nil && r.Parts == 0 {
		first := !n.refused
		n.refused = true
		return first
	}
	var s *status.Node
	if err == nil {
		s, err = parts.Add(&r)
	}
	if s != nil || err != nil {
		n.answer = &NodeStatus{Node: s, Err: err}
	}
	return false
}

// A monitor follows the nodes of its cluster. Each call of Status asks them for the metadata, too,
// and the servers of the configuration if no node answers.

// resolve resolves the names of hosts whose addresses are not known, or that were silent in the
// last call.
func (m *Monitor) resolve(ctx context.Context) {
	ctx, cancel := m.d.Env().WithTimeout(ctx, times.StatusWait)
	defer cancel()
	env.Each(m.d.Env(), len(m.nodes), func(i int) {
		if n, node := &m.nodes[i], m.d.Known.Topology.Nodes[i]; !n.resolved && n.answer == nil {
			addr, _ := m.d.Resolver().Node(ctx, node.Host, node.Port, m.d.Family) // the known one stays
			n.addr = cmp.Or(addr, n.addr)
			n.resolved = true
		}
	})
	for _, n := range m.nodes {
		if n.addr.IsValid() {
			m.d.Base.AddPort(n.addr, n.addr)
		}
	}
}

// resolveServers returns the present addresses of the servers.
func (m *Monitor) resolveServers(ctx context.Context) []wire.Addr {
	ctx, cancel := m.d.Env().WithTimeout(ctx, times.StatusWait)
	defer cancel()
	first, other, _ := m.d.Resolver().Servers(ctx, m.servers) // the nodes count as silent
	return append(first, other...)
}

// askMetadata asks for the metadata. The question has a datagram of its own, because a node
// answers only one question in each.
func (m *Monitor) askMetadata(addrs ...wire.Addr) {
	for _, to := range addrs {
		_ = m.d.Base.Ask(to, conn.TopologyRequest(m.metadataNonce, m.d.Bootstrap, m.d.Digest)) // the question is retransmitted
	}
}

// readMetadata takes what a datagram says about the metadata. It reports whether there are nodes
// to be asked that were not known, or not at this address.
func (m *Monitor) readMetadata(frames []wire.Frame) (news bool) {
	for _, f := range frames {
		switch {
		case f.Kind != wire.KindTopologyReply || f.View != m.metadataNonce || f.Op == 0:
		case m.d.Bootstrap == 0 || uint64(f.Op) == m.d.Bootstrap:
			m.heard = true
			if reply, ok := conn.DecodeTopology(f.Body); ok && reply.Topology.Cluster == m.d.Known.Topology.Cluster {
				if m.d.Bootstrap != 0 { // otherwise the first node may have been of another bootstrap
					reply = m.d.Known.Merge(&reply)
				}
				m.d.Bootstrap, m.d.Digest = uint64(f.Op), txn.TopologyDigest(f.Body)
				m.d.Base.Follow(m.d.Bootstrap)
				news = m.setNodes(reply) || news
			}
		}
	}
	return news
}

// setNodes replaces the metadata, and keeps the answers of the nodes that are where they were.
func (m *Monitor) setNodes(known txn.TopologyReply) (news bool) {
	nodes := make([]monitored, len(known.Topology.Nodes))
	for i, node := range known.Topology.Nodes {
		same := func(n topology.Node) bool { return n.Name == node.Name && n.Host == node.Host && n.Port == node.Port }
		if j := slices.IndexFunc(m.d.Known.Topology.Nodes, same); j >= 0 {
			nodes[i] = m.nodes[j]
		} else {
			nodes[i].reset()
			news = true
		}
	}
	m.nodes, m.d.Known = nodes, known
	return news
}
