package sim

import (
	"fmt"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/paxos/wire"
)

// Progress. Slow and quick transactions share keys, and run again after conflicts. Under faults
// they are a part of the load. Afterwards the quick ones do not stop until the slow ones have
// ended, so these never find a gap. Then each must commit, within maxRuns and progressBound.

const (
	updateShare   = 0.05
	progressBound = 3 * wire.Second
	calmCommits   = 30 // at least
	// aftermath bounds the time for which faults still affect a client of a cluster at rest.
	aftermath = 10 * wire.Second
	// pollAfter is when the SDK asks for the directory without a cause. Only so does it find a
	// leader that has taken a follower's address: that one answers, but only each second copy.
	pollAfter = 900 * wire.Millisecond
	// firstOfCalm is the number of the first caller that judges progress.
	firstOfCalm = 60_000
)

// contestant is a kind of transaction that must make progress.
type contestant struct {
	name string
	slow bool
	body func(*client)
}

func contestants() []contestant {
	transfer, change := func(c *client) { c.transferBetween(0, 1) }, func(c *client) { c.useSet(false) }
	add := func(c *client) { c.begin().addToSums() }
	return []contestant{
		{"a long reader", true, (*client).readEverything},
		{"a slow writer", true, transfer},
		{"a slow writer that has scanned", true, change},
		{"a quick writer", false, transfer},
		{"a quick writer that has scanned", false, change},
		{"an addition", false, add},
		{"another addition", false, add},
	}
}

// readEverything scans the set, and then reads all accounts.
func (c *client) readEverything() {
	a := c.begin()
	a.scan(false, func() { a.read(false, a.commit, keysOf(c.s.plan().Accounts, account)...) })
}

// contend runs a transaction of a kind. A slow one works for longer than some quick ones take.
func (c *client) contend(kind contestant, then func(check.Outcome)) *update {
	work := wire.Duration(0)
	if net := c.s.c.net; kind.slow {
		work = 20*wire.Millisecond + 20*(net.base+net.jitter)
	}
	return c.startUpdate(func() { kind.body(c) }, work, then)
}

// awaitService waits until the client alone can commit at all shards. They may have lost its
// sessions.
func (c *client) awaitService() (served bool) {
	c.restartIfOutdated()
	c.keepLoggedIn()
	var try func()
	try = func() {
		c.startUpdate(func() {
			a := c.begin()
			a.scan(false, func() {
				a.put(register(0), c.unique())
				a.commit()
			})
		}, 0, func(outcome check.Outcome) {
			if served = outcome == check.Committed; !served {
				c.s.w.after(100*wire.Millisecond, try)
			}
		})
	}
	try()
	return c.s.w.run(c.s.w.now.Add(aftermath), func() bool { return served })
}

// judgeProgress runs all contestants on a cluster at rest. Only a commit counts: a denial or any
// other error fails the run.
func (s *simulation) judgeProgress() error {
	for _, c := range s.clients {
		if !c.awaitService() {
			return s.failed(fmt.Sprintf("client %d commits nothing %d s after the faults", c.id, aftermath/wire.Second))
		}
	}
	slow, active, enough := 0, 0, s.report.Committed+calmCommits
	s.w.after(pollAfter, func() {
		for _, c := range s.clients {
			if active > 0 && c.layout.follows {
				c.askDirectory()
			}
		}
	})
	for i, kind := range contestants() {
		c := &client{process: s.clients[i%len(s.clients)].process, id: firstOfCalm + i}
		c.callers = append(c.callers, c)
		var next func()
		next = func() {
			var u *update
			stuck := func() {
				s.w.fail("client %d: no progress without faults: %s has not committed after %d runs in %d ms; its last result: %v %q %v",
					c.id, kind.name, u.runs, s.w.now.Sub(u.began)/wire.Millisecond, u.last.Result, u.last.Key, u.last.Cause)
			}
			u = c.contend(kind, func(outcome check.Outcome) {
				switch {
				case outcome != check.Committed:
					stuck()
				case kind.slow:
					slow, active = slow-1, active-1
				case slow == 0 && s.report.Committed >= enough:
					active--
				default:
					s.w.after(s.w.between(0, 4*wire.Millisecond), next)
				}
			})
			u.after(progressBound, stuck)
		}
		if active++; kind.slow {
			slow++
		}
		s.w.after(s.w.between(0, 5*wire.Millisecond), next)
	}
	if !s.w.run(s.w.now.Add(healing), func() bool { return active == 0 && s.quiet() }) {
		return s.failed("no rest after the transactions that must make progress: " + s.unrest())
	}
	return nil
}
