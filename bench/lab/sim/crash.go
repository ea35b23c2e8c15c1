package sim

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// Shares of the clients' commits that end with a crash of the client, and of those that end while
// it is sending.
const (
	deathShare = 0.05
	tornShare  = 0.4
)

// newCoordinator gives the client a new coordinator with a new name.
func (c *client) newCoordinator() {
	c.logIn()
	id := c.s.w.rand.Uint64()
	cfg := coordinator.Config{
		Client: txn.ClientID(id), Map: c.s.c.topology.Map,
		Replicas: c.layout.replicas, Credential: c.login.credential, ProposalKeys: c.login.proposalKeys,
		Rand: rand.New(rand.NewPCG(c.s.w.rand.Uint64(), 1)), SessionIdle: c.s.plan().sessionTimeout() / 4,
		Secret: [32]byte(binary.LittleEndian.AppendUint64(make([]byte, 24), id)), // the simulator does not guess secrets
	}
	if c.layout.follows {
		cfg.Epoch = c.layout.known.Epoch
	}
	if c.coord, c.name = c.newShared(cfg), cfg.Client; cfg.Credential != 0 {
		c.name = txn.ClientOf(cfg.Credential, id)
	}
	if c.s.plan().Moves && (c.layout.follows || len(c.layout.known.Slots) > 0) { // the others know nothing of moves
		c.coord.SetLayout(c.now(), c.layout.known.Layout())
	}
	c.wait, c.inbox, c.torn = map[uint64]func(coordinator.Completion){}, nil, 0
}

// planCrash decides at the start of a commit whether the client will crash during it.
func (c *client) planCrash() {
	w := c.s.w
	switch {
	case c.s.healed || !w.chance(c.s.mortality/float64(len(c.callers))):
	case w.chance(tornShare):
		c.torn = 1 + w.rand.Intn(4)
	default:
		a := c.attempt
		w.after(wire.Duration(w.rand.ExpFloat64()*float64(3*wire.Millisecond)), func() {
			if c.s.healed {
				return
			}
			switch {
			case c.attempt == a:
				c.s.c.situations[diedUnanswered]++
			case c.coord.Unfinished() > 0:
				c.s.c.situations[diedCommitting]++
			default:
				c.s.c.situations[diedIdle]++
			}
			c.crash()
		})
	}
}

// crashesNow reports whether the process crashes before the next request.
func (c *client) crashesNow() bool {
	if c.torn == 0 || c.s.healed {
		return false
	}
	c.torn--
	return c.torn == 0
}

// crash crashes the process. Another one takes its place. It does not know the transactions of the
// first one, whose outcome stays unknown.
func (c *client) crash() {
	c.countShared()
	c.newCoordinator()
	for _, caller := range c.callers {
		caller.update = nil
		switch a := caller.attempt; {
		case a != nil && a.sent:
			a.end(check.Unknown)
		case a != nil:
			a.end(check.Aborted)
		case caller.busy: // with a read of the past, or between two runs
			caller.done()
		}
	}
}
