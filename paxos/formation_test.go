package paxos

import (
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// viewName formats a view: its number within the epoch, and the generation unless it is the first.
func viewName(v View) string {
	if e := v.Epoch(); e.Configuration() > 0 {
		return fmt.Sprintf("%s.%d", epochName(e), v-e.First())
	} else if e > 0 {
		return fmt.Sprintf("%d.%d", e.Generation(), v-e.First())
	}
	return fmt.Sprint(uint64(v))
}

// opName returns the number of an op within its generation.
func opName(op Op) Op { return op - op.Generation().Base() }

func formationName(ch *Formation) string {
	s := fmt.Sprintf("%v in generation %d", ch.Stage, ch.Epoch.Generation())
	if ch.LossEpoch > 0 {
		s += fmt.Sprintf(" after the loss of %d", ch.LossEpoch.Generation()-1)
	}
	if ch.Source != (Source{}) {
		s += fmt.Sprintf(", from the copy of %d", ch.Source.Replica)
	}
	return s
}

// tellPromise logs the changes of a promise.
func (g *group) tellPromise(h *host, p *Promise) {
	was, is := &h.disk.Formation, &p.Formation
	switch {
	case was.DiskID == 0:
		g.say("%d has a new disk", h.id)
	case p.Entered != h.disk.Entered && p.Entered.Op != 0:
		g.say("%d enters configuration %s of %v", h.id, epochName(is.Epoch), p.Names)
		return
	case is.Stage != was.Stage || is.Epoch != was.Epoch:
		g.say("%d notes: %s", h.id, formationName(is))
	}
	if p.Incarnation != h.disk.Incarnation && was.DiskID != 0 {
		g.say("%d takes incarnation %d", h.id, p.Incarnation)
	}
	if p.View != h.disk.View && is.Stage == Served && is.Stage == was.Stage {
		g.say("%d promises view %s", h.id, viewName(p.View))
	}
}

// wipe removes everything from a replica, including its disk.
func (g *group) wipe(h *host) {
	g.crash(h)
	h.lost = true
	h.disk = Promise{Cluster: 1, Group: 1, Replica: h.id}
}

// acceptLoss accepts the loss of the group at one replica.
func (g *group) acceptLoss(h *host) error {
	decided, _ := h.core.State().Epoch.Next()
	copied := Op(0)
	for _, other := range g.hosts {
		if other.core != nil && other.core.Role().HasState {
			copied = max(copied, other.applied)
		}
	}
	if err := h.core.AcceptLoss(h.clock(g.now)); err != nil {
		return err
	}
	if decided > g.auditor.decided {
		g.auditor.decided, g.auditor.copied = decided, copied
	}
	g.carryOut(h)
	return nil
}

func (s *scenario) wipe(a *arguments) { s.group.wipe(s.host(a)) }

func (s *scenario) acceptLoss(a *arguments) {
	h := s.host(a)
	s.loud(func() {
		if err := s.group.acceptLoss(h); err != nil {
			s.printf("%v", err)
		}
	})
}

// tempt asks a replica to accept a loss while a majority has its state. It must refuse.
func (e *explorer) tempt(h *host) {
	if h.core != nil && e.paused[h.id] <= e.now {
		err := e.acceptLoss(h)
		e.auditor.demand(errors.Is(err, ErrNotLost), "replica %d: gives up what the group holds: %v", h.id, err)
	}
}

// loseAll makes more than f replicas lose their state at once. The group must stay closed and
// report the loss, and must begin again after the loss is accepted.
func (e *explorer) loseAll() error {
	if e.durability == journaled && e.rng.Intn(3) > 0 {
		return e.loseAllPower()
	}
	stay := e.rng.Intn(e.n/2 + 1)
	order := e.rng.Perm(e.n)
	for _, id := range order[stay:] {
		if h := e.hosts[id]; e.rng.Intn(3) == 0 {
			e.wipe(h)
		} else {
			e.crash(h)
		}
	}
	e.auditor.disasters++
	if stay == 0 && !slices.ContainsFunc(e.hosts, func(h *host) bool { return h.disk.Formation.Stage == Served }) {
		return nil // nobody can know that the group existed
	}
	for _, id := range order[stay:] {
		e.start(e.hosts[id])
	}
	// By then the last messages of the others have arrived, and a leader that still has its state
	// has noticed that they are gone.
	silent := e.now.Add(2*e.timing.Election + 45*e.weather.delay)
	for _, stray := range e.queue {
		silent = max(silent, stray.due.Add(2*e.timing.Election))
	}
	for end := e.now.Add(patienceFor / 2); e.now < end; e.advance() {
		if h := e.serving(); h != nil && e.now > silent.Add(h.core.Strain()) {
			return fmt.Errorf("at %d µs: replica %d serves a group that has lost its memory", e.micros(), h.id)
		}
	}
	for _, h := range e.hosts {
		if !h.core.State().Lost {
			return fmt.Errorf("replica %d does not see that the group is lost:%s", h.id, e.standings())
		}
	}
	return e.reopen()
}

// reopen accepts the loss at a random replica. In half of the cases another replica fails before
// all have recovered. The group may then be lost again, and the loss is accepted again.
func (e *explorer) reopen() error {
	for range 10 {
		h := e.hosts[e.rng.Intn(e.n)]
		if err := e.acceptLoss(h); err != nil {
			return fmt.Errorf("replica %d: %w:%s", h.id, err, e.standings())
		}
		if e.rng.Intn(2) == 0 {
			return e.converge()
		}
		e.pass(Duration(e.rng.Int63n(int64(20 * e.weather.delay))))
		if h := e.hosts[e.rng.Intn(e.n)]; e.rng.Intn(4) == 0 {
			e.wipe(h)
			e.start(h)
		} else {
			e.crash(h)
			e.start(h)
		}
		e.pass(patienceFor / 2)
		if !slices.ContainsFunc(e.hosts, func(h *host) bool { return h.core.State().Lost }) {
			return e.converge()
		}
	}
	return nil
}

// pass lets time pass.
func (e *explorer) pass(d Duration) {
	for end := e.now.Add(d); e.now < end; {
		e.advance()
	}
}

// hinderBirth causes faults at a high rate while the group forms.
func (e *explorer) hinderBirth() {
	if e.now >= e.laborTil || e.rng.Intn(8) > 0 {
		return
	}
	h := e.hosts[e.rng.Intn(e.n)]
	switch e.rng.Intn(4) {
	case 0:
		e.crashForAWhile(h, e.rng.Intn(3) > 0)
		e.downTil[h.id] = min(e.downTil[h.id], e.now.Add(20*wire.Millisecond))
	case 1:
		e.isolate(h.id, e.rng.Intn(3))
	case 2:
		e.split()
	default:
		e.cuts = [wire.MaxReplicas][wire.MaxReplicas]bool{}
	}
}
