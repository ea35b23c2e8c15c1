package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/login"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/status"
)

const (
	// silentAfter is how long a node may take to report its status.
	silentAfter = 500 * time.Millisecond
	// busyWait is how much longer it may take if it has refused because it was asked too often. It
	// refuses for at most a second.
	busyWait = 1100 * time.Millisecond
)

// Errors of nodes in a [ClusterStatus].
var (
	// ErrSilent means that a node does not answer.
	ErrSilent = errors.New("no answer")
	// ErrOldVersion means that a node runs a version of anode that does not report its status.
	ErrOldVersion = errors.New("runs an older version of anode, which does not report its status to clients")
)

// Monitor asks the nodes of a cluster for their status. It needs no shard that serves, and works
// while the cluster waits for its first start. Create it with [OpenMonitor]. It is safe for
// concurrent use.
type Monitor struct {
	mu    sync.Mutex
	d     *discovery
	nodes []monitored // as in the topology
	nonce wire.View   // of the last question
	// directoryNonce is that of the questions for the directory in the present call. heard: one of
	// them was answered.
	directoryNonce wire.View
	heard          bool
	proofs         map[wire.Addr]wire.Op // of this client's address, for these questions
	revoked        error                 // set when a node has said that the credential is revoked
}

// monitored is what the monitor knows about a node.
type monitored struct {
	addr     wire.Addr // of the base port; invalid if its name could not be resolved
	proof    wire.Op   // of this client's address
	resolved bool      // that was tried, and the node has not been silent since

	answer  *NodeStatus // of the present call
	parts   map[wire.View]*status.Collector
	refused bool // the node was asked too often
}

// ClusterStatus is the answer of [Monitor.Status].
type ClusterStatus struct {
	Topology shard.Topology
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
	d := &discovery{cfg: &cfg, monitor: true}
	if err := d.run(ctx); err != nil {
		return nil, err
	}
	m := &Monitor{d: d, nodes: make([]monitored, len(d.known.Topology.Nodes)), nonce: d.nonce, directoryNonce: ^d.nonce, proofs: map[wire.Addr]wire.Op{}}
	for i := range m.nodes {
		m.nodes[i].proof = d.proof
	}
	return m, nil
}

// Close closes the monitor.
func (m *Monitor) Close() error { return m.d.conn.Close() }

// Status asks all nodes at the same time. A node that does not answer within half a second counts
// as silent. The topology is the latest that the nodes know. Status fails only if the monitor is
// closed, its credential is revoked, or the context ends.
func (m *Monitor) Status(ctx context.Context) (ClusterStatus, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	stop := context.AfterFunc(ctx, m.d.conn.Wake)
	defer stop()
	for i := range m.nodes {
		m.nodes[i].reset()
	}
	m.resolve(ctx)
	m.directoryNonce, m.heard = m.directoryNonce+1, false
	var servers []wire.Addr
	in := make([]transport.Datagram, recvBatch)
	limit, askAt := time.Now().Add(silentAfter), time.Time{}
	dialed := m.d.conn.Stats().Stream.Dialed
	for first := true; slices.ContainsFunc(m.nodes, monitored.awaited) && time.Now().Before(limit); {
		if now := time.Now(); !now.Before(askAt) {
			if err := m.ask(first); err != nil {
				return ClusterStatus{}, err
			}
			if !first && !m.heard && m.d.founding != 0 {
				if servers == nil {
					servers = m.resolveServers(ctx)
					limit = limit.Add(time.Since(now))
				}
				m.askDirectory(servers...)
			}
			first, askAt = false, time.Now().Add(discoveryRetry)
		}
		n, err := m.d.conn.Recv(in, time.Until(askAt))
		switch {
		case ctx.Err() != nil:
			return ClusterStatus{}, newError("status", "", contextKind(ctx.Err()), nil)
		case err != nil:
			return ClusterStatus{}, newError("status", "", ErrClosed, err)
		}
		for i := range in[:n] {
			news, refused := m.receive(&in[i])
			if news {
				m.resolve(ctx)
				limit, askAt = time.Now().Add(max(silentAfter, time.Until(limit))), time.Time{}
			}
			if refused {
				limit = time.Now().Add(busyWait)
			}
		}
		if m.revoked != nil {
			return ClusterStatus{}, newError("status", "", ErrDenied, m.revoked)
		}
		// The handshakes of TCP take three round trips. They prolong the wait once.
		if m.d.conn.Stats().Stream.Dialed > dialed {
			limit, dialed = limit.Add(silentAfter), math.MaxUint64
		}
	}
	out := ClusterStatus{Topology: m.d.known.Topology}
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

// ask asks the nodes that have not answered. An older version does not know the question. So all
// but the first question have one for the topology before them, which such a node answers alone.
func (m *Monitor) ask(first bool) error {
	m.nonce++
	out := m.d.outbox()
	for i := range m.nodes {
		n := &m.nodes[i]
		if !n.awaited() {
			continue
		}
		m.proofs[n.addr] = n.proof
		m.askDirectory(n.addr)
		if err := n.put(out, m.nonce, m.d.keys.Client, !first); err != nil {
			return err
		}
	}
	// A node of another address family is silent.
	if err := out.Flush(m.d.conn); err != nil && !errors.Is(err, transport.ErrAddress) {
		return err
	}
	return nil
}

func (n *monitored) put(out *transport.Outbox, nonce wire.View, key wire.Key, topology bool) error {
	n.parts[nonce] = &status.Collector{}
	f := topologyRequest(nonce, n.proof, 0, 0)
	if topology {
		if err := out.Put(n.addr, &f, key); err != nil {
			return err
		}
	}
	f.Kind, f.Body = wire.KindStatus, status.RequestBody.Append(nil, &status.Request{})
	return out.Put(n.addr, &f, key)
}

// receive takes a datagram. It reports whether the nodes are to be asked again at once, and whether
// one has refused because it was asked too often.
func (m *Monitor) receive(in *transport.Datagram) (news, refused bool) {
	if login.Concerns(in.Data) {
		return m.readLogin(in), false
	}
	frames := framesOf(in, m.d.keys, m.d.login.Cipher())
	news = m.readDirectory(in.Addr, frames)
	for i := range m.nodes {
		if n := &m.nodes[i]; n.addr == in.Addr && n.answer == nil {
			refused = m.readFor(n, m.d.known.Topology.Nodes[i].Name, frames) || refused
		}
	}
	return news, refused
}

func (m *Monitor) readFor(n *monitored, name string, frames []wire.Frame) (refused bool) {
	for _, f := range frames {
		parts := n.parts[f.View]
		switch {
		case f.Kind == wire.KindChallenge && f.Chosen != n.proof:
			n.proof = f.Chosen
			out := m.d.outbox()
			if n.put(out, m.nonce, m.d.keys.Client, false) == nil {
				_ = out.Flush(m.d.conn) // the question is repeated
			}
		case parts == nil:
		case f.Kind == wire.KindTopologyReply:
			n.answer = &NodeStatus{Err: ErrOldVersion}
		case f.Kind == wire.KindStatusReply:
			refused = n.take(parts, f.Body) || refused
			if a := n.answer; a != nil && a.Node != nil && a.Name != name {
				n.answer, n.resolved = &NodeStatus{Err: fmt.Errorf("%w: node %s has its address", ErrSilent, a.Name)}, false
			}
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
