package sim

import (
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// program is an application on a host of its own. Its callers share one client of the SDK. When its
// process ends, another one takes its place.
type program struct {
	s  *simulation
	id int
	// user is the client whose credential it has, in runs with access control.
	user    int
	port    *port
	clock   clock
	process *process
	callers []*caller
	// crowded means that it has many callers. Only a mortal one crashes.
	crowded, mortal bool
	// reader means that it only repeats reads. These do not count as operations of the run.
	reader bool
	// hidden has the replicas that it neither reaches nor hears.
	hidden map[wire.Addr]bool
}

// The hosts with a special task follow those of the workload's clients, in this order.
const (
	strangerHost = iota
	watcherHost
	ledgerHost
	adminHost
	oldClientHost
	historianHost
	auditorHost
	sellerHost
)

// newProgram starts a program, and returns its first caller.
func (s *simulation) newProgram(id int) *caller {
	p := &program{s: s, id: id, user: id, clock: s.c.drawClock(), mortal: id < s.plan().Clients}
	p.port = s.newClientPort(id, func(d transport.Datagram) { p.process.receive(d) })
	s.programs = append(s.programs, p)
	p.start()
	if s.plan().Access {
		p.followCredential()
	}
	return p.newCaller(id)
}

func (s *simulation) newClientPort(id int, receive func(transport.Datagram)) *port {
	addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 1, byte(id + 1)}), 9000)
	p := &port{addr: addr, host: len(s.c.hosts) + id, receive: receive}
	s.c.net.ports[addr] = p
	if links := s.c.net.narrow; links != nil {
		links.equip(p, true, func() bool { return true })
	}
	return p
}

func (p *program) start() {
	p.process = &process{
		scheduler: newScheduler(p.s.w, p.clock), program: p, credential: p.s.c.credentialOf(p.user), opened: make(chan struct{}),
	}
	p.process.overheard = overheard{merged: map[txn.ID]bool{}, reads: map[uint64]bool{}}
	p.process.Go(p.process.open)
}

// stop kills the process.
func (p *program) stop() {
	p.process.closed = true
	p.process.kill()
	p.process.countCoordinator()
}

// restart replaces the process. The outcomes of its commits stay unknown.
func (p *program) restart() {
	p.stop()
	p.start()
	for _, c := range p.callers {
		c.abandon()
	}
}

// outdated reports whether the user has a newer credential than the process.
func (p *program) outdated() bool { return p.process.credential != p.s.c.credentialOf(p.user) }

// followCredential restarts an outdated process, after 300 ms on average. After the faults, a
// revoked credential must first end its calls.
func (p *program) followCredential() {
	const every = 20 * wire.Millisecond
	switch {
	case !p.outdated():
	case p.s.healed && (p.process.db == nil || p.unrest() == ""), !p.s.healed && p.s.w.chance(float64(every)/float64(300*wire.Millisecond)):
		p.restart()
	}
	p.s.w.after(every, p.followCredential)
}

// unfinished counts the transactions that the process has yet to finish.
func (p *process) unfinished() int {
	if p.coord == nil || p.closed {
		return 0
	}
	return p.coord.Unfinished()
}

// unrest says what the program has yet to do, or returns "".
func (p *program) unrest() string {
	switch {
	case p.process.db == nil:
		return "a client is not open"
	case slices.ContainsFunc(p.callers, (*caller).busy):
		return "a call of a client has not returned"
	case p.process.unfinished() > 0:
		return "a client has unfinished transactions"
	}
	return ""
}
