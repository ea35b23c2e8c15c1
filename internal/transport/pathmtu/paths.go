package pathmtu

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// Floor is the size that every path must carry. IPv4 hosts accept packets of 576 bytes.
	Floor = 512
	// Safe is the size that a path is assumed to carry until a probe shows more or less. It fits
	// the smallest MTU of IPv6.
	Safe = 1200
	// Never is the deadline if nothing is due.
	Never = wire.Time(math.MaxInt64)

	maxPaths = 8192
)

// Config configures [Paths].
type Config struct {
	// Local is the address of the socket. Paths to its host, and to loopback, begin with Max.
	Local wire.Addr
	// Client is set if the socket belongs to a client.
	Client bool
	// Max is the largest size to probe.
	Max int
	// Random returns numbers that others cannot guess.
	Random func() uint64
	// Send sends a probe, or the answer to one, and forbids IP fragments. It reports false if the
	// datagram is too large for this host's route.
	Send func(to wire.Addr, datagram []byte) (fits bool)
	// SendGSOBatch, if set, sends probes of a size in one call. It reports false if that is
	// refused.
	SendGSOBatch func(to wire.Addr, gsoBatch []byte, each int) (sent bool)
	// Changed, if set, is called when a path turns out to be narrow, has another size while it is,
	// or no longer is.
	Changed func(to wire.Addr, now Path)
}

// Path is what is known about the path to a peer.
type Path struct {
	// Bytes is the size of the largest datagram that is sent whole.
	Bytes int
	// Settled is set if the peer answers probes, and the search for Bytes has ended.
	Settled bool
	// Narrow is set if the path loses larger datagrams that this host would send.
	Narrow bool
}

// Paths is the state of the paths from one socket. It is not safe for concurrent use.
type Paths struct {
	cfg   Config
	sizes []int // to probe, ascending
	// recent has the paths that were used since rotatedAt, and older those of the period before.
	recent, older map[wire.Addr]*path
	rotatedAt     wire.Time
	// probing has the paths with a probe under way. None is due before due.
	probing []*path
	due     wire.Time
	joiner  joiner
	scratch []byte
}

// New returns the state of a new socket.
func New(cfg Config) *Paths {
	sizes := slices.DeleteFunc(slices.Clone(commonSizes), func(n int) bool { return n >= cfg.Max })
	return &Paths{cfg: cfg, sizes: append(sizes, cfg.Max), recent: map[wire.Addr]*path{}, due: Never}
}

// To returns the path to a node, and probes it now and then. bytes is the size of a datagram that
// is about to take it, or 0.
func (ps *Paths) To(now wire.Time, node wire.Addr, bytes int) Path {
	return ps.use(now, node, bytes, ps.cfg.Client)
}

func (ps *Paths) use(now wire.Time, to wire.Addr, bytes int, client bool) Path {
	p := ps.find(to)
	if p == nil {
		p = ps.add(now, to, client)
	}
	p.usedAt = now
	if p.probe.size == 0 && (now >= p.raiseAt || bytes > Floor && now >= p.checkAt) {
		ps.check(now, p)
	}
	if p.longSilent(now) {
		return Path{Bytes: math.MaxInt}
	}
	return p.Path
}

func (ps *Paths) find(to wire.Addr) *path {
	p := ps.recent[to]
	if p == nil {
		if p = ps.older[to]; p != nil {
			ps.recent[to] = p
		}
	}
	return p
}

func (ps *Paths) add(now wire.Time, to wire.Addr, client bool) *path {
	if len(ps.recent) >= maxPaths || now.Sub(ps.rotatedAt) > times.ForgetPathAfter {
		ps.older, ps.recent, ps.rotatedAt = ps.recent, map[wire.Addr]*path{}, now
	}
	p := &path{to: to, timing: &nodeTiming, Path: Path{Bytes: min(Safe, ps.cfg.Max)}}
	if client {
		p.timing = &clientTiming
	}
	if host := to.Addr(); host.IsLoopback() || host == ps.cfg.Local.Addr() {
		p.Bytes = ps.cfg.Max
	}
	ps.recent[to] = p
	return p
}

// Fit returns the size of the largest datagram that a peer gets whole, given the kind and size of
// one that is about to be sent. If that is larger, the caller sends what [Paths.Cut] makes of it.
func (ps *Paths) Fit(now wire.Time, to wire.Addr, kind wire.Kind, bytes int) int {
	return ps.use(now, to, bytes, ps.cfg.Client || kind.ToClient()).Bytes
}

// Narrowest returns the smallest size of the settled paths that were used lately.
func (ps *Paths) Narrowest() int {
	least := ps.cfg.Max
	for _, p := range ps.recent {
		if p.Settled {
			least = min(least, p.Bytes)
		}
	}
	return least
}

// Ours reports whether a datagram is for [Paths.Receive].
func Ours(datagram []byte) bool {
	k := wire.KindOf(datagram)
	return k == wire.KindPiece || k == wire.KindPathProbe || k == wire.KindPathReply
}

// Receive handles a piece, a probe or its answer. It returns a datagram if this was its last piece.
// The datagram is valid until [Paths.Release].
func (ps *Paths) Receive(now wire.Time, from wire.Addr, datagram []byte) (joined []byte) {
	f, _, rest, err := wire.Parse(datagram)
	switch {
	case err != nil || len(rest) > 0:
	case f.Kind == wire.KindPiece:
		return ps.joiner.add(now, from, &f)
	case f.Kind == wire.KindPathProbe:
		ps.send(from, wire.Header{Kind: wire.KindPathReply, Op: f.Op, Chosen: f.Chosen, View: wire.View(len(datagram))}, wire.HeaderSize)
	case f.Kind == wire.KindPathReply:
		if p := ps.find(from); p != nil && p.probe.size != 0 && p.probe.number == f.Op {
			ps.answered(now, p, int(f.View), f.Chosen)
		} else if p != nil {
			p.gsoBatches.answered(f.Op)
		}
	}
	return nil
}

// Release frees the datagrams that Receive has returned.
func (ps *Paths) Release() { ps.joiner.release() }

// Due returns when to call [Paths.Tick].
func (ps *Paths) Due() wire.Time { return ps.due }

// Tick retransmits the probes that are due.
func (ps *Paths) Tick(now wire.Time) {
	if now < ps.due {
		return
	}
	for _, p := range ps.probing {
		if p.probe.size != 0 && now >= p.probe.due {
			ps.repeat(now, p)
		}
	}
	ps.due = Never
	ps.probing = slices.DeleteFunc(ps.probing, func(p *path) bool {
		if p.listed = p.probe.size != 0; p.listed {
			ps.due = min(ps.due, p.probe.due)
		}
		return !p.listed
	})
}

// padding is the body of probes.
var padding [wire.MaxBody]byte

// send sends a header, padded to a size.
func (ps *Paths) send(to wire.Addr, h wire.Header, size int) (fits bool) {
	ps.scratch = appendPadded(ps.scratch[:0], h, size)
	return ps.cfg.Send(to, ps.scratch)
}

func appendPadded(to []byte, h wire.Header, size int) []byte {
	f := wire.Frame{Header: h, Body: padding[:size-wire.HeaderSize]}
	return append(f.AppendHeader(to), f.Body...)
}
