package sim

import (
	"maps"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
)

// Situations of runs with narrow links.
const (
	narrowLost   = "datagram too large for its link"
	narrowFound  = "narrow path found"
	narrowJoined = "datagram joined from pieces"
)

// narrowRuns is the share of runs with narrow links.
const narrowRuns = 0.15

// linkSizes are the largest datagrams that links carry.
var linkSizes = []int{548, 1252, 1372, 1472, 8972, 65507}

// narrowLinks makes each link drop all datagrams above a size, without telling anybody. The sizes
// change during the run, and stay when the faults are repaired.
type narrowLinks struct {
	n          *network
	rand       *rand.Rand
	sizes      map[[2]int]int // by sending and receiving host; drawn at first use
	situations map[string]int
	// packetBytes is the setting datagram-bytes of the nodes, or 0.
	packetBytes int
}

// drawNarrow gives some runs narrow links.
func (p *Plan) drawNarrow(seed int64) {
	p.Narrow = rand.New(rand.NewSource(seed^0x6e6172726f77)).Float64() < narrowRuns
}

// narrow makes the links narrow, and lets the ports of replicas probe them.
func (s *simulation) narrow(seed int64) {
	l := &narrowLinks{n: s.c.net, rand: rand.New(rand.NewSource(seed ^ 0x6c696e6b)), sizes: map[[2]int]int{}, situations: s.c.situations}
	l.packetBytes, s.c.net.narrow = s.plan().Settings.DatagramBytes, l
	for _, h := range s.c.hosts {
		for _, r := range h.hosted {
			l.equip(r.port, false, r.awake)
		}
	}
	var change func()
	change = func() {
		if links := slices.SortedFunc(maps.Keys(l.sizes), func(a, b [2]int) int { return slices.Compare(a[:], b[:]) }); len(links) > 0 {
			delete(l.sizes, links[l.rand.Intn(len(links))])
		}
		if !s.c.calm {
			s.w.after(300*wire.Millisecond, change)
		}
	}
	change()
}

// drops reports whether a link drops a datagram. The largest ones stand for frames on a stream.
func (l *narrowLinks) drops(from, to *port, bytes int) bool {
	link := [2]int{from.host, to.host}
	if l.sizes[link] == 0 {
		l.sizes[link] = linkSizes[l.rand.Intn(len(linkSizes))]
	}
	if bytes <= l.sizes[link] || bytes > transport.StreamedAbove(0) {
		return false
	}
	l.situations[narrowLost]++
	return true
}

// prober is the part of the transport that fits the datagrams of a port to the links.
type prober struct {
	links *narrowLinks
	port  *port
	paths *pathmtu.Paths
	awake func() bool
	// alarmAt is when the paths get the time next.
	alarmAt wire.Time
}

func (l *narrowLinks) equip(at *port, client bool, awake func() bool) {
	p, receive := &prober{links: l, port: at, awake: awake, alarmAt: pathmtu.Never}, at.receive
	most := transport.StreamedAbove(0)
	if !client && l.packetBytes != 0 {
		most = min(most, l.packetBytes)
	}
	p.paths = pathmtu.New(pathmtu.Config{
		Local: at.addr, Client: client, Max: most, Random: l.rand.Uint64,
		Send: func(to wire.Addr, datagram []byte) bool {
			l.n.send(at, to, clone(datagram))
			return true
		},
		SendGSOBatch: func(to wire.Addr, gsoBatch []byte, each int) bool {
			for probe := range slices.Chunk(gsoBatch, each) {
				l.n.send(at, to, clone(probe))
			}
			return true
		},
		Changed: func(wire.Addr, pathmtu.Path) { l.situations[narrowFound]++ },
	})
	at.prober, at.receive = p, func(d transport.Datagram) {
		if d.Data = p.receive(d); d.Data != nil {
			receive(d)
		}
	}
}

// receive returns what the owner of the port gets for a datagram, or nil.
func (p *prober) receive(d transport.Datagram) []byte {
	if !pathmtu.Ours(d.Data) {
		return d.Data
	}
	if !p.awake() {
		return nil
	}
	defer p.setAlarm()
	defer p.paths.Release()
	joined := p.paths.Receive(p.links.n.w.now, d.Addr, d.Data)
	if joined == nil {
		return nil
	}
	p.links.situations[narrowJoined]++
	return clone(joined)
}

// cut sends a datagram in pieces if it must, and reports whether it did.
func (p *prober) cut(d *transport.Datagram) bool {
	if len(d.Data) <= pathmtu.Floor || len(d.Data) > transport.StreamedAbove(0) {
		return false
	}
	defer p.setAlarm()
	limit := p.paths.Fit(p.links.n.w.now, d.Addr, wire.KindOf(d.Data), len(d.Data))
	if len(d.Data) <= limit {
		return false
	}
	for piece := range p.paths.Cut(d.Data, limit, new([]byte)) {
		p.links.n.send(p.port, d.Addr, clone(piece))
	}
	return true
}

func (p *prober) setAlarm() {
	w, due := p.links.n.w, p.paths.Due()
	if due >= p.alarmAt {
		return
	}
	p.alarmAt = due
	w.after(max(due.Sub(w.now), 0), func() {
		if p.alarmAt == due {
			p.alarmAt = pathmtu.Never
			p.paths.Tick(w.now)
			p.setAlarm()
		}
	})
}

// PathTo implements [transport.PathFinder].
func (s sender) PathTo(node wire.Addr, bytes int) transport.Path {
	p := s.from.prober
	if p == nil {
		return transport.Path{Bytes: transport.MaxDatagram}
	}
	defer p.setAlarm()
	return transport.Path(p.paths.To(s.n.w.now, node, bytes))
}

// GSOBatches implements [transport.GSOBatchFinder]. Each packet of a GSO batch has a fate of its
// own.
func (s sender) GSOBatches(to wire.Addr) bool {
	return s.from.prober != nil && s.from.prober.paths.GSOBatches(s.n.w.now, to)
}
