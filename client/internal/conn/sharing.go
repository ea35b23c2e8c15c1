package conn

import (
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// maxSharedBody is the size of the largest request that gains from sharing a GSO batch.
const maxSharedBody = transport.MaxPackedFrame / 2

// sharing lets the requests of one iteration for several shards of a node share datagrams. The
// requests for a single shard go to its own port, so that they reach its loop directly. The loop's
// turning protects it.
type sharing struct {
	carriers *transport.Carriers
	// sharers are the nodes that have answered [wire.AsksToShare]. None goes back on that.
	sharers map[wire.Addr]bool
	nodes   []nodeRequests // of this iteration
}

func newSharing() sharing {
	return sharing{carriers: transport.NewCarriers(times.CarrierPatience), sharers: map[wire.Addr]bool{}}
}

// nodeRequests describes the requests for one node.
type nodeRequests struct {
	node wire.Addr
	// shard is that of the first one. several: others are for other shards.
	shard   wire.ShardID
	several bool
}

// canShare reports whether a request may take the port of another shard. A kernel answers only a
// frame that is alone in its datagram, at its own port.
func canShare(m *coordinator.Outgoing) bool {
	return !transport.ForKernel(m.Kind) && len(m.Body) <= maxSharedBody
}

func (s *sharing) find(node wire.Addr) int {
	return slices.IndexFunc(s.nodes, func(n nodeRequests) bool { return n.node == node })
}

// begin begins the count of an iteration.
func (s *sharing) begin() { s.nodes = s.nodes[:0] }

// count counts a request for a port.
func (s *sharing) count(to wire.Addr, m *coordinator.Outgoing) {
	if !canShare(m) {
		return
	}
	node := transport.NodeOf(to, m.To.Shard)
	if i := s.find(node); i < 0 {
		s.nodes = append(s.nodes, nodeRequests{node: node, shard: m.To.Shard})
	} else if s.nodes[i].shard != m.To.Shard {
		s.nodes[i].several = true
	}
}

// route returns the port for a counted request, and its Header.Op. shared says that it is to be
// packed with others.
func (s *sharing) route(now wire.Time, own wire.Addr, m *coordinator.Outgoing) (to wire.Addr, op wire.Op, shared bool) {
	node := transport.NodeOf(own, m.To.Shard)
	if i := s.find(node); i < 0 || !s.nodes[i].several || !canShare(m) {
		return own, 0, false
	}
	if carrier, ok := s.carriers.Find(now, node, true); ok {
		return transport.PortBeside(node, int(carrier)), 0, true
	}
	if s.sharers[node] {
		return own, 0, false // the next answer makes a carrier
	}
	return own, wire.AsksToShare, false
}

// answered records an authentic answer. own is the port of its sender, and from the port from which
// it has come.
func (s *sharing) answered(own, from wire.Addr, f *wire.Frame) {
	node := transport.NodeOf(own, f.Shard)
	switch {
	case from.Addr() != own.Addr():
	case f.Kind == wire.KindConfirmed, f.Kind == wire.KindNoted, f.Kind == wire.KindCachedReply: // perhaps the kernel's
	default:
		if f.Kind == wire.KindSharing {
			s.sharers[node] = true
		}
		if from == own && s.sharers[node] {
			s.carriers.Offer(node, f.Shard)
		}
		s.carriers.Answered(node, wire.ShardID(from.Port()-node.Port()))
	}
}
