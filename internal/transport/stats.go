package transport

import (
	"sync/atomic"

	"github.com/anodekv/anode/internal/wire"
)

// Stats are the counters of a Conn since it was opened.
type Stats struct {
	Received      uint64 `json:"received" metric:"transport_datagrams_total,direction=received" help:"Datagrams received and sent, including the frames of TCP connections."`
	ReceivedBytes uint64 `json:"received_bytes" metric:"transport_bytes_total,direction=received" help:"Bytes of the datagrams received and sent."`
	Sent          uint64 `json:"sent" metric:"transport_datagrams_total,direction=sent"`
	SentBytes     uint64 `json:"sent_bytes" metric:"transport_bytes_total,direction=sent"`
	// RecvDrops counts datagrams lost because this Conn's receive queue was full.
	RecvDrops uint64 `json:"receive_drops" metric:"transport_dropped_total,where=receive" help:"Datagrams lost on this machine: the receive queue was full, the system did not take what was sent, or a stream had no room."`
	// SendDrops counts datagrams that the system did not take: buffers full, no route, a firewall.
	SendDrops uint64 `json:"send_drops" metric:"transport_dropped_total,where=send"`
	// RecvCalls, SendCalls and WaitCalls count system calls. In memory, where there are none, they
	// count the calls that would have been one.
	RecvCalls uint64 `json:"receive_calls" metric:"transport_system_calls_total,call=receive" help:"System calls that receive, send, and wait for datagrams."`
	SendCalls uint64 `json:"send_calls" metric:"transport_system_calls_total,call=send"`
	WaitCalls uint64 `json:"wait_calls" metric:"transport_system_calls_total,call=wait"`
	// RecvBufferBytes and SendBufferBytes are the buffers that were granted, which may be less than
	// asked for.
	RecvBufferBytes int `json:"receive_buffer_bytes"`
	SendBufferBytes int `json:"send_buffer_bytes"`
	// Stream tells about the streams alone; the counts above include it.
	Stream StreamStats `json:"streams"`
}

// StreamStats are the counters of a Conn's streams.
type StreamStats struct {
	// Open counts the connections that there are, QueuedBytes what waits to be sent.
	Open        int `json:"open" metric:"transport_streams_open" help:"TCP connections for frames that do not fit a datagram."`
	QueuedBytes int `json:"queued_bytes"`
	// Dialed and Accepted count connections that we and that others have opened.
	Dialed        uint64 `json:"dialed"`
	Accepted      uint64 `json:"accepted"`
	Sent          uint64 `json:"sent"`
	SentBytes     uint64 `json:"sent_bytes"`
	Received      uint64 `json:"received"`
	ReceivedBytes uint64 `json:"received_bytes"`
	// SendDrops counts what found no room in a queue, was in it already, or could not be delivered.
	SendDrops uint64 `json:"send_drops" metric:"transport_dropped_total,where=stream"`
	// DialErrors counts addresses that could not be reached.
	DialErrors uint64 `json:"dial_errors"`
	// Refused counts connections that broke the protocol, and datagrams about connections that were
	// not authentic. Expired counts connections that were too slow, and Evicted those that were
	// closed to make room for others.
	Refused uint64 `json:"refused"`
	Expired uint64 `json:"expired"`
	Evicted uint64 `json:"evicted"`
	// Fragmented counts frames that were sent in fragments, because a node accepts no connections.
	Fragmented uint64 `json:"fragmented" metric:"transport_fragmented_total" help:"Frames that were sent in fragments by UDP, because no TCP connection could be opened."`
	// Blocked are the nodes that answer by UDP and accept no TCP connections. A client cannot send
	// them large data at all.
	Blocked []wire.Addr `json:"blocked,omitempty" metric:"transport_tcp_blocked" help:"Other nodes that answer by UDP and accept no TCP connections."`
}

// streamCounters may be updated by any goroutine.
type streamCounters struct {
	dialed, accepted, dialErrors atomic.Uint64
	sent, sentBytes, sendDrops   atomic.Uint64
	refused, expired, evicted    atomic.Uint64
	fragmented                   atomic.Uint64
	received, recvDrops          atomic.Uint64 // of tunnels
}

func (c *streamCounters) countSent(bytes int) {
	c.sent.Add(1)
	c.sentBytes.Add(uint64(bytes))
}

func (c *streamCounters) stats() StreamStats {
	return StreamStats{
		Dialed: c.dialed.Load(), Accepted: c.accepted.Load(), DialErrors: c.dialErrors.Load(),
		Sent: c.sent.Load(), SentBytes: c.sentBytes.Load(), SendDrops: c.sendDrops.Load(),
		Refused: c.refused.Load(), Expired: c.expired.Load(), Evicted: c.evicted.Load(), Fragmented: c.fragmented.Load(),
	}
}

// counters are updated by the owner of the Conn, and read by any goroutine.
type counters struct {
	received, receivedBytes         atomic.Uint64
	sent, sentBytes                 atomic.Uint64
	recvDrops, sendDrops            atomic.Uint64
	recvCalls, sendCalls, waitCalls atomic.Uint64
}

func (c *counters) stats() Stats {
	return Stats{
		Received: c.received.Load(), ReceivedBytes: c.receivedBytes.Load(),
		Sent: c.sent.Load(), SentBytes: c.sentBytes.Load(),
		RecvDrops: c.recvDrops.Load(), SendDrops: c.sendDrops.Load(),
		RecvCalls: c.recvCalls.Load(), SendCalls: c.sendCalls.Load(), WaitCalls: c.waitCalls.Load(),
	}
}

// countSent counts a batch that was sent.
func (c *counters) countSent(batch []Datagram) { countBatch(batch, &c.sent, &c.sentBytes) }

// countReceived counts a batch that Recv returns.
func (c *counters) countReceived(batch []Datagram) { countBatch(batch, &c.received, &c.receivedBytes) }

func countBatch(batch []Datagram, datagrams, bytes *atomic.Uint64) {
	n, sum := len(batch), 0
	for i := range batch {
		sum += len(batch[i].Data)
		if each := batch[i].segment; each > 0 {
			n += (len(batch[i].Data) - 1) / each
		}
	}
	datagrams.Add(uint64(n))
	bytes.Add(uint64(sum))
}
