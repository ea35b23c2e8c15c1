package replica

import (
	"bytes"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// burstBytes is the most that one iteration takes of requests without a backlog: about a
	// thousand.
	burstBytes = 256 << 10
	// fullBatch is the most packets that a socket returns at once, unless it joins them. After
	// fullIterations such batches in succession it has a long queue.
	fullBatch, fullIterations = 32, 4
	// packetBytes of a GSO batch count as a packet. That is fewer than it has, because the last GSO
	// batch of a full batch is usually incomplete.
	packetBytes = 1 << 10
	// iterationBytes is what one iteration takes from a backlog. After a full batch it takes
	// shortIterationBytes, so that the queue moves out of the socket.
	iterationBytes, shortIterationBytes = 64 << 10, 8 << 10
	// maxBacklogBytes bounds a backlog. An iteration also takes what exceeds it.
	maxBacklogBytes = 16 << 20
	// minDatagramCost is the least size with which a datagram counts.
	minDatagramCost = 1 << 10
	// largeRequest is the size above which a request takes little time for its size, so that a copy
	// would not pay. It does not wait in a backlog. A GSO batch may have many merged requests.
	largeRequest = pathmtu.MaxGSOBatch
)

// backlog holds the requests of clients that a busy replica has received and not processed.
// Messages of replicas overtake them. In the socket they would wait behind the requests, for longer
// than the election timeout, and the shard would replace one busy leader after the other.
type backlog struct {
	requests  []transport.Datagram // copies, the oldest first
	bytes     int                  // their cost
	iteration []transport.Datagram // memory of next
}

// cost returns with how many bytes a datagram counts, or 0 if it must not wait.
func cost(d *transport.Datagram) int {
	if f, _, _, err := wire.Parse(d.Data); err != nil || !f.Kind.FromClient() || len(f.Body) > largeRequest {
		return 0
	}
	return max(len(d.Data), minDatagramCost)
}

// next takes the datagrams that have arrived, and returns those of the next iteration.
func (b *backlog) next(in []transport.Datagram, a allowance) []transport.Datagram {
	clear(b.iteration)
	b.iteration = b.iteration[:0]
	if b.bytes == 0 && !a.crowded {
		return in
	}
	for _, d := range in {
		if n := cost(&d); n > 0 {
			d.Data = bytes.Clone(d.Data)
			b.requests, b.bytes = append(b.requests, d), b.bytes+n
		} else {
			b.iteration = append(b.iteration, d)
		}
	}
	for rest := min(max(b.bytes-a.bytes, 0), maxBacklogBytes); b.bytes > rest; {
		b.iteration, b.bytes = append(b.iteration, b.requests[0]), b.bytes-cost(&b.requests[0])
		b.requests[0] = transport.Datagram{}
		b.requests = b.requests[1:]
	}
	return b.iteration
}

// allowance says how many requests each replica of a loop may take in an iteration.
type allowance struct {
	// crowded: requests wait even if there is no backlog yet.
	crowded bool
	// bytes is what a replica takes from its backlog. It is the same for all, so a quiet shard
	// never waits for the backlog of another.
	bytes int
}

// intake measures what arrives at the ports of a loop. A port that carries the frames of several
// shards can be flooded although each of them gets few.
type intake struct {
	full int // iterations in succession in which a port has returned a full batch
	// These describe the present iteration. packets is the most of one port.
	bytes, packets int
}

// add counts what one port has returned.
func (n *intake) add(in []transport.Datagram) {
	packets := 0
	for i := range in {
		n.bytes += len(in[i].Data)
		if packets++; len(in[i].Data) > ethernetMTU && len(in[i].Data) <= pathmtu.MaxGSOBatch {
			packets += len(in[i].Data) / packetBytes
		}
	}
	n.packets = max(n.packets, packets)
}

// allow ends the count of an iteration in which so many replicas have work.
func (n *intake) allow(replicas int) allowance {
	take := shortIterationBytes
	n.full++
	if n.packets < fullBatch {
		n.full, take = 0, iterationBytes
	}
	a := allowance{crowded: n.full >= fullIterations || n.bytes > burstBytes, bytes: max(take/max(replicas, 1), minDatagramCost)}
	n.bytes, n.packets = 0, 0
	return a
}
