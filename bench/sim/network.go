package sim

import (
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// network delivers datagrams between hosts, unreliably.
type network struct {
	w     *world
	ports map[wire.Addr]*port

	base, jitter    wire.Duration
	loss, duplicate float64
	late            float64 // share of datagrams with a long delay
	cut             map[[2]int]bool
	bad             map[[2]int]badLink
	// badPorts, if set, replaces bad for the datagrams between ports.
	badPorts func(from, to *port) badLink
	// parted has pairs of hosts whose base ports do not reach each other until some time.
	parted          map[[2]int]wire.Time
	sent, lost, dup uint64
	// distance is the further delay between two hosts.
	distance func(from, to int) wire.Duration
	narrow   *narrowLinks // or nil
	// tap, if set, sees what processes send.
	tap func(from *port, to wire.Addr, data []byte)
}

// badLink is the lasting fault of the way from one host to another.
type badLink struct {
	loss  float64
	delay wire.Duration
}

// port is a socket of a host.
type port struct {
	addr    wire.Addr
	host    int
	receive func(transport.Datagram)
	// egress, if set, returns the frame that is sent instead of a datagram and its receivers, or no
	// receivers.
	egress func(data []byte) (to []wire.Addr, frame []byte)
	prober *prober // nil unless the links are narrow
	closed bool
}

func newNetwork(w *world) *network {
	return &network{
		w: w, ports: map[wire.Addr]*port{}, cut: map[[2]int]bool{}, bad: map[[2]int]badLink{}, parted: map[[2]int]wire.Time{},
		base: w.between(20*wire.Microsecond, 300*wire.Microsecond), jitter: w.between(10*wire.Microsecond, 2*wire.Millisecond),
		loss: 0.03 * w.rand.Float64(), duplicate: 0.03 * w.rand.Float64(), late: 0.002 * w.rand.Float64(),
	}
}

// sender implements [replica.Sender].
type sender struct {
	n    *network
	from *port
}

// Send copies each datagram, and may drop, delay or duplicate it.
func (s sender) Send(batch []transport.Datagram) error {
	for i := range batch {
		if s.n.tap != nil {
			s.n.tap(s.from, batch[i].Addr, batch[i].Data)
		}
		receivers, data := []wire.Addr{batch[i].Addr}, batch[i].Data
		if s.from.egress != nil {
			if to, frame := s.from.egress(data); len(to) > 0 {
				receivers, data = to, frame
			}
		}
		for _, to := range receivers {
			if s.from.prober == nil || !s.from.prober.cut(&transport.Datagram{Addr: to, Data: data}) {
				s.n.send(s.from, to, clone(data))
			}
		}
	}
	return nil
}

func (n *network) send(from *port, to wire.Addr, data []byte) {
	n.sent++
	p := n.ports[to]
	if p == nil || n.cut[[2]int{from.host, p.host}] || n.narrow != nil && n.narrow.drops(from, p, len(data)) || n.w.chance(n.loss) {
		n.lost++
		return
	}
	n.deliver(from, p, data)
	if n.w.chance(n.duplicate) {
		n.dup++
		n.deliver(from, p, clone(data))
	}
}

func (n *network) deliver(from, to *port, data []byte) {
	bad := n.bad[[2]int{from.host, to.host}]
	if n.badPorts != nil {
		bad = n.badPorts(from, to)
	}
	if bad.loss > 0 && n.w.chance(bad.loss) {
		n.lost++
		return
	}
	n.w.after(n.delay(from.host, to.host)+bad.delay, func() {
		if n.cut[[2]int{from.host, to.host}] {
			n.lost++
			return
		}
		if to.closed { // another host may have its address by now
			n.send(from, to.addr, data)
			return
		}
		n.w.note(to.addr, data)
		to.receive(transport.Datagram{Addr: from.addr, Data: data})
	})
}

func (n *network) delay(from, to int) wire.Duration {
	d := n.base + n.distance(from, to) + wire.Duration(n.w.rand.ExpFloat64()*float64(n.jitter))
	if n.w.chance(n.late) {
		d += n.w.between(5*wire.Millisecond, 400*wire.Millisecond)
	}
	return d
}

// carry calls arrive when a message from one host reaches another, unless it is lost. It is for the
// base ports of nodes, whose frames the simulator does not encode.
func (n *network) carry(from, to int, arrive func()) {
	link := [2]int{from, to}
	if n.sent++; n.cut[link] || n.w.now < n.parted[link] || n.w.chance(n.loss) {
		n.lost++
		return
	}
	n.w.after(n.delay(from, to)+n.bad[link].delay, func() {
		if n.cut[link] {
			n.lost++
			return
		}
		arrive()
	})
}

// part drops the messages from the base port of one host to that of another, for some time.
func (n *network) part(from, to int, d wire.Duration) { n.parted[[2]int{from, to}] = n.w.now.Add(d) }

// close frees the address of a port.
func (n *network) close(p *port) {
	if !p.closed {
		p.closed = true
		delete(n.ports, p.addr)
	}
}

// isolate cuts a set of hosts off from the others, for outgoing packets, incoming packets or both.
func (n *network) isolate(inside map[int]bool, hosts int, in, out bool) {
	for a := range hosts {
		for b := range hosts {
			if inside[a] && !inside[b] && out || !inside[a] && inside[b] && in {
				n.cut[[2]int{a, b}] = true
			}
		}
	}
}

func (n *network) heal() {
	clear(n.cut)
	clear(n.bad)
	n.badPorts = nil
}
