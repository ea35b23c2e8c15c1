package pathmtu

import (
	"slices"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

// commonSizes fit the MTUs of common tunnels, of Ethernet and of jumbo frames, by IPv6 and IPv4.
var commonSizes = []int{Floor, Safe, 1320, 1400, 1452, 1472, 4000, 8400, 8900, 8952, 8972}

// maxMisses is how many probes of a size must be lost, while the small probe behind each is
// answered, before the size counts as too large. Random loss rarely does that.
const maxMisses = 5

// timing differs between the paths of nodes and those of clients.
type timing struct {
	// checkEvery is how often the size is probed while large datagrams are sent.
	checkEvery wire.Duration
	// silentAfter is how long a new peer must be silent until its path has no limit.
	silentAfter wire.Duration
}

var (
	nodeTiming   = timing{checkEvery: times.NodeCheckEvery, silentAfter: times.NodeSilentAfter}
	clientTiming = timing{checkEvery: times.ClientCheckEvery, silentAfter: times.ClientSilentAfter}
)

// path is the search for the size of one path. It tries the largest size first, which most paths
// carry. After a failure it climbs from a size that works, up to the first one that does not.
type path struct {
	Path
	reported Path // by Config.Changed
	to       wire.Addr
	timing   *timing

	usedAt, checkAt, raiseAt wire.Time
	// known is set if the peer has ever answered. While silent is set, it has not answered since
	// askedAt.
	known, silent bool
	askedAt       wire.Time

	probe      probe
	gsoBatches gsoBatches
	listed     bool // in Paths.probing
	// raising is set while the largest size is probed. ceiling is the smallest size that has failed
	// in this search, or 0.
	raising bool
	ceiling int
}

// probe is the attempt to confirm one size. Each try has a number, which the answers repeat.
type probe struct {
	size   int // 0 if there is no attempt
	number wire.Op
	try    wire.Op
	// paired is set if the last try was a large probe and a small one. missed is set when the small
	// one has been answered.
	paired, missed bool
	misses         int
	wait           wire.Duration
	due            wire.Time
}

// longSilent reports whether the peer has been silent for so long that its path has no limit.
func (p *path) longSilent(now wire.Time) bool {
	limit := p.timing.silentAfter
	if p.known {
		limit = times.KnownSilentAfter
	}
	return p.silent && now.Sub(p.askedAt) >= limit
}

// check begins to probe the present size, or the largest one that this host sends.
func (ps *Paths) check(now wire.Time, p *path) {
	if p.ceiling, p.raising = 0, now >= p.raiseAt; !p.raising {
		ps.attempt(now, p, p.Bytes)
		return
	}
	p.raiseAt = now.Add(times.RaiseEvery)
	for _, size := range slices.Backward(ps.sizes) {
		if ps.begin(now, p, size) {
			return
		}
		ps.giveUp(p, size)
	}
	ps.end(now, p)
}

// attempt begins to probe a size. It fails at once if this host does not send it.
func (ps *Paths) attempt(now wire.Time, p *path, size int) {
	if !ps.begin(now, p, size) {
		ps.failed(now, p, size)
	}
}

// begin sends the first probe of a size, and reports whether it fits this host's route. A check of
// a size that worked is a single datagram.
func (ps *Paths) begin(now wire.Time, p *path, size int) (fits bool) {
	p.probe = probe{size: size, number: wire.Op(ps.cfg.Random()), wait: times.FirstProbeWait}
	if !p.listed {
		p.listed, ps.probing = true, append(ps.probing, p)
	}
	return ps.try(now, p, true, !p.Settled || size != p.Bytes)
}

// try sends a probe of the size, a small one, or both in this order.
func (ps *Paths) try(now wire.Time, p *path, large, small bool) (fits bool) {
	q := &p.probe
	q.try++
	h := wire.Header{Kind: wire.KindPathProbe, Op: q.number, Chosen: q.try}
	if large && !ps.send(p.to, h, q.size) {
		return false
	}
	if small {
		ps.send(p.to, h, wire.HeaderSize)
	}
	if !p.silent {
		p.silent, p.askedAt = true, now
	}
	q.paired, q.missed = large && small, false
	ps.wake(p, now.Add(q.wait))
	return true
}

func (ps *Paths) wake(p *path, at wire.Time) { p.probe.due, ps.due = at, min(ps.due, at) }

// answered handles the answer to a probe of a size.
func (ps *Paths) answered(now wire.Time, p *path, size int, try wire.Op) {
	q := &p.probe
	p.known, p.silent = true, false
	switch {
	case size == q.size:
		ps.confirmed(now, p)
	case try == q.try && !q.missed:
		if q.missed = true; q.paired {
			q.misses++
		}
		ps.wake(p, now.Add(times.MissWait))
	}
}

// repeat handles a try whose time is over. A silent peer gets small probes only, because it may be
// dead, and what is sent to a dead host waits in the buffer of the socket.
func (ps *Paths) repeat(now wire.Time, p *path) {
	switch q := &p.probe; {
	case now.Sub(p.usedAt) > times.RaiseEvery:
		q.size = 0
	case !q.missed:
		q.wait = min(2*q.wait, times.LongestProbeWait)
		ps.try(now, p, false, true)
	case q.misses >= maxMisses:
		p.Narrow = true
		ps.failed(now, p, q.size)
	case !ps.try(now, p, true, true):
		ps.failed(now, p, q.size)
	}
}

// confirmed takes the size that has been probed, and climbs on if there is room.
func (ps *Paths) confirmed(now wire.Time, p *path) {
	p.Bytes = p.probe.size
	p.Narrow = p.Narrow && !p.raising
	if i := slices.Index(ps.sizes, p.Bytes) + 1; i < len(ps.sizes) && ps.sizes[i] < p.ceiling {
		ps.attempt(now, p, ps.sizes[i])
		return
	}
	ps.end(now, p)
}

// failed ends a climb, or begins one.
func (ps *Paths) failed(now wire.Time, p *path, size int) {
	top := p.ceiling != 0 && size > p.Bytes
	p.ceiling, p.raising = size, false
	if ps.giveUp(p, size); top || size <= Floor {
		ps.end(now, p)
		return
	}
	ps.attempt(now, p, p.Bytes)
}

// giveUp falls back to a safe size if one that is in use has failed.
func (ps *Paths) giveUp(p *path, size int) {
	switch {
	case size > p.Bytes:
	case size > Safe:
		p.Bytes, p.Settled = Safe, false
	default:
		p.Bytes, p.Settled = min(Floor, ps.cfg.Max), false
	}
}

// end ends a search.
func (ps *Paths) end(now wire.Time, p *path) {
	p.probe.size, p.checkAt, p.Settled = 0, now.Add(p.timing.checkEvery), p.known
	ps.probeGSOBatches(p)
	if (p.Narrow || p.reported.Narrow) && p.Path != p.reported && ps.cfg.Changed != nil {
		p.reported = p.Path
		ps.cfg.Changed(p.to, p.Path)
	}
}
