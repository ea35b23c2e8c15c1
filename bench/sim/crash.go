package sim

import (
	"context"

	"github.com/anodekv/anode/internal/wire"
)

// Shares of the clients' commits that end with a crash of the client, and of those that end while
// it is sending.
const (
	deathShare = 0.05
	tornShare  = 0.4
)

// clientClosed is the situation of a process that ends in order.
const clientClosed = "client closed"

// planCrash decides at the start of a commit whether the process will crash during it.
func (p *process) planCrash(r *record) {
	s := p.program.s
	switch {
	case s.healed || !p.program.mortal || !s.w.chance(s.mortality/float64(len(p.program.callers))):
	case s.w.chance(tornShare):
		p.torn = 1 + s.w.rand.Intn(4)
	default:
		s.w.after(wire.Duration(s.w.rand.ExpFloat64()*float64(3*wire.Millisecond)), func() { p.crashAfter(r) })
	}
}

// crashAfter crashes the process some time after it has begun a commit.
func (p *process) crashAfter(r *record) {
	count := p.program.s.c.situations
	switch {
	case p.dead || p.program.s.healed:
		return
	case !r.ended:
		count[diedUnanswered]++
	case p.unfinished() > 0:
		count[diedCommitting]++
	default:
		count[diedIdle]++
	}
	p.program.restart()
}

// crashesNow crashes the process if that is planned before the next datagram.
func (p *process) crashesNow() bool {
	if p.torn == 0 || p.program.s.healed {
		return false
	}
	p.torn--
	if p.torn == 0 {
		p.program.s.c.situations[diedSending]++
		p.exit()
	}
	return p.dead
}

// exit ends the process from within. The running task has no effect any more, and ends at its next
// wait.
func (p *process) exit() {
	p.dead = true
	p.closed = true
	p.w.after(0, func() {
		if p.program.process == p {
			p.program.restart()
		}
	})
}

// quit closes the client, whatever its other callers are doing, and ends the process.
func (c *caller) quit(context.Context) {
	c.process.closing = true
	c.Expect(c.DB.Close())
	c.s.c.situations[clientClosed]++
	c.process.exit()
}
