package sim

import (
	"errors"
	"math/rand"
	"runtime/debug"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/shard/replica"
)

// Situations of shared loops.
const (
	loopShared    = "iteration with several replicas"
	loopSplit     = "replica that moves to another loop"
	memberDetour  = "frame of a member through the port of another shard"
	requestDetour = "request through the port of another shard"
	detourPassed  = "frame passed on to another loop"
)

// regroupEvery is the longest time for which a replica stays in its loop.
const regroupEvery = 4 * wire.Second

// drawLoops lets the replicas of a host share loops and datagrams in most runs. It uses a random
// stream of its own.
func (p *Plan) drawLoops(seed int64) {
	p.Shared = rand.New(rand.NewSource(seed^0x6c6f6f7073)).Intn(3) > 0
}

// loop stands for a loop of package replica. It uses the same outboxes, but chance decides which
// replicas it has, because work takes no time.
type loop struct {
	out      *replica.Outboxes
	replicas []*hosted
	turning  bool
}

// newLoop returns a loop without replicas.
func (h *host) newLoop(c *cluster) *loop {
	if !c.plan.Shared {
		return &loop{out: replica.NewOutboxes(nil, 0)}
	}
	ports := func(shard wire.ShardID) transport.Sender {
		if s := h.running(shard); s != nil {
			return confirmer{sender: sender{c.net, s.port}, host: h}
		}
		return nil
	}
	return &loop{out: replica.NewOutboxes(ports, c.plan.timing().Election/times.CarrierDivisor)}
}

// running returns the replica of a shard, or nil unless it runs.
func (h *host) running(shard wire.ShardID) *hosted {
	if int64(shard) >= int64(len(h.seats)) || h.seats[shard] == nil || h.seats[shard].replica == nil {
		return nil
	}
	return h.seats[shard]
}

// regroup moves a replica to the loop of another one, or to a loop of its own.
func (s *hosted) regroup() {
	w, before := s.c.w, s.loop
	s.leaveLoop()
	others := slices.DeleteFunc(slices.Clone(s.host.seats), func(o *hosted) bool { return o == nil || o.loop == nil })
	if s.c.plan.Shared && len(others) > 0 && w.chance(0.8) {
		s.loop = others[w.rand.Intn(len(others))].loop
	} else {
		s.loop = s.host.newLoop(s.c)
	}
	s.loop.replicas = append(s.loop.replicas, s)
	s.loop.out.Regroup(len(s.loop.replicas))
	if before != nil && before != s.loop && len(before.replicas) > 0 {
		s.c.situations[loopSplit]++
	}
	if start := s.starts; s.c.plan.Shared && len(s.host.seats) > 1 {
		w.after(w.between(0, regroupEvery), func() {
			if start == s.starts {
				s.regroup()
			}
		})
	}
}

func (s *hosted) leaveLoop() {
	if l := s.loop; l != nil {
		l.replicas = slices.DeleteFunc(l.replicas, func(o *hosted) bool { return o == s })
		l.out.Regroup(len(l.replicas))
		s.loop = nil
	}
}

// receive takes a datagram at the port of a replica.
func (s *hosted) receive(d transport.Datagram) {
	switch {
	case s.replica == nil || s.ingress(d):
	case s.c.plan.Shared:
		transport.Sort(d, s.shard, s.passOn)
	default:
		s.deliver(d)
	}
}

// passOn delivers frames that have arrived at the port of a replica.
func (s *hosted) passOn(shard wire.ShardID, d transport.Datagram) {
	to := s.host.running(shard)
	if to == nil {
		return
	}
	to.deliver(d)
	switch {
	case d.Detour == 0:
	case to.loop != s.loop:
		s.c.situations[detourPassed]++
	case wire.KindOf(d.Data).FromReplica():
		s.c.situations[memberDetour]++
	default:
		s.c.situations[requestDetour]++
	}
}

func (s *hosted) deliver(d transport.Datagram) {
	if len(s.inbox) < inboxLimit {
		s.inbox = append(s.inbox, d)
		s.plan(s.c.w.between(2*wire.Microsecond, 20*wire.Microsecond))
	}
}

// wrote tells a replica that its journal has written.
func (s *hosted) wrote() {
	if s.replica != nil && s.awaitsDisk {
		s.plan(0)
	}
}

// iterate runs one iteration of a replica's loop. It also steps the other replicas that have work.
func (s *hosted) iterate() {
	if s.replica == nil || s.host.paused || s.loop.turning {
		return
	}
	l, w := s.loop, s.c.w
	due := slices.DeleteFunc(slices.Clone(l.replicas), func(o *hosted) bool { return o != s && !o.planned && w.now < o.sleepsUntil })
	if len(due) > 1 {
		s.c.situations[loopShared]++
	}
	l.turning = true
	defer func() {
		l.turning = false
		for _, o := range due {
			o.turning = false
		}
		if p := recover(); p != nil {
			w.fail("the loop of %v panics: %v\n%s", s, p, debug.Stack())
		}
	}()
	t, starts, errs := s.host.clock.read(w.now), make([]int, len(due)), make([]error, len(due))
	l.out.Begin(len(due))
	for i, o := range due {
		starts[i], errs[i] = o.starts, o.stepIn(l, t)
	}
	l.out.Flush()
	for i, o := range due {
		switch err := errs[i]; {
		case o.starts != starts[i]: // the check of another replica has ended it
		case errors.Is(err, replica.ErrReload):
			o.reload()
		case err != nil:
			w.fail("%v: %v", o, err)
		default:
			o.afterStep(t)
		}
	}
}

// stepIn steps a replica with all messages that have arrived.
func (s *hosted) stepIn(l *loop, t replica.Instant) error {
	in := s.inbox
	s.inbox = nil
	s.turning, s.turnedAt = true, s.c.w.now
	s.iterations++
	s.replica.AfterWait()
	s.engine.SetCompactions(uint64(wire.Duration(t.Now) / compactEvery))
	return s.replica.StepWith(t, in, confirmer{sender{s.c.net, s.port}, s.host, s}, l.out)
}
