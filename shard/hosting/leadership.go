package hosting

import (
	"cmp"
	"maps"
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
)

const (
	// spreadEvery is the least time between two shards that a busy node gives away. The other nodes
	// report their new load in this time.
	spreadEvery = wire.Second
	// handoverPatience is for how long a node tries to give a shard to one member.
	handoverPatience = 3 * wire.Second
	// negligible is the load of a shard that fits on any node, and the least gain that counts.
	negligible fitness.Millicores = 20
	// A node that gathers leaders keeps 1/reserveDivisor of its processor time spare.
	reserveDivisor = 4
)

// Reason says why a shard gets another leader.
type Reason string

// The reasons. They are the same in the status and in the log.
const (
	Bootstrap      Reason = "shards with the same members begin with the same leader"
	Planned        Reason = "the leaders are placed anew after a change or a rebalance"
	ShortOfCPU     Reason = "the node is short of processor time"
	ShortOfNetwork Reason = "the network link of the node is full"
)

// Handover is the decision of a node to transfer the leadership of a shard.
type Handover struct {
	Shard wire.ShardID
	To    string
	Why   Reason
	At    wire.Time
}

// ByLoad reports whether the node was too busy.
func (m Handover) ByLoad() bool { return m.Why == ShortOfCPU || m.Why == ShortOfNetwork }

// Led describes a shard that the node leads.
type Led struct {
	Shard wire.ShardID
	Level wire.Level
	// Cost is the processor time that its replica takes.
	Cost     fitness.Millicores
	LinkFull bool
	// Fit has the nodes of the members that could lead: they are in step, and not degraded or far.
	Fit map[string]fitness.Load
}

// LedBy describes the shard of a replica, or returns nil unless the replica serves as its leader.
// share is that of a core which the replica takes. It is called in the replica's goroutine.
func LedBy(r *replica.Replica, shard wire.ShardID, share float64) *Led {
	e := r.Engine()
	if r.Left() || !e.State().Role.Serving {
		return nil
	}
	members, presence := e.Membership(), e.(changing).Presence()
	led := &Led{
		Shard: shard, Level: e.Level(), Cost: fitness.Millicores(1000 * share), LinkFull: e.Fitness().LinkFull(),
		Fit: map[string]fitness.Load{},
	}
	for i, name := range members.Names {
		if m := wire.ReplicaID(i); m != members.Self && presence.Members[i].State == paxos.MemberPresent && !e.Fitness().Avoids(m) {
			led.Fit[name] = e.Fitness().LoadOf(m)
		}
	}
	return led
}

// Leadership decides which shards a node gives to other leaders.
//
// Shards with the same members cost least if one node leads them, because they then share
// datagrams. So leaders gather, but only at the bootstrap and for some seconds after a new plan,
// and only as far as that node has room. A node that is short of processor time, or whose link is
// full, gives away one shard at a time, to a member that leads at least two fewer. Each such step
// makes the numbers more even, and nothing gathers by itself, so leaders cannot oscillate.
type Leadership struct {
	Name      string
	Processor *Processor

	leads   int
	leading fitness.Millicores // the cost of those shards
	// pending has the handovers that are under way.
	pending map[wire.ShardID]Handover
	// given has what the node has given to each other node while leaders are being placed. Their
	// reports show it only later.
	given    map[string]fitness.Load
	spreadAt wire.Time
	// awaitsLevel: a shard is to be placed, and may yet reach the level at which leaders gather.
	awaitsLevel bool
}

// Load returns what the node's replicas report to their leaders.
func (l *Leadership) Load() fitness.Load {
	load := l.Processor.load()
	load.Leads, load.Leading = l.leads, l.leading
	return load
}

// Inform adds to the news for a replica who is to lead its shard, and the load of the node.
func (l *Leadership) Inform(n *News) {
	m, moves := l.pending[n.Shard]
	n.Leader, n.Undisputed, n.Load = m.To, moves && m.Why != Planned, l.Load()
}

// Busy reports whether the caller should tell the replicas and call Decide again soon.
func (l *Leadership) Busy() bool { return len(l.pending) > 0 || l.awaitsLevel }

// Decide takes the shards that the node leads now, and begins handovers. It returns those that have
// succeeded since the last call. The host must have got its duties for the same metadata.
func (l *Leadership) Decide(now wire.Time, h *metadata.Host, d *metadata.Metadata, led []*Led) (done []Handover) {
	l.leads, l.leading = len(led), 0
	for _, s := range led {
		l.leading += s.Cost
	}
	before := l.pending
	l.pending = map[wire.ShardID]Handover{}
	for _, shard := range slices.Sorted(maps.Keys(before)) {
		switch m := before[shard]; {
		case !slices.ContainsFunc(led, func(s *Led) bool { return s.Shard == shard }):
			done = append(done, m)
		case now.Sub(m.At) < handoverPatience && m.ByLoad():
			l.pending[shard] = m
		}
	}
	// While leaders are being placed, a shard that is given away would come back.
	if placing := l.place(now, h, d, led, before); !placing && len(l.pending) == 0 && now >= l.spreadAt {
		l.spread(now, led)
	}
	return done
}

// place gives shards to the leaders that the metadata names, and reports whether it names any.
// before has the handovers that were under way.
func (l *Leadership) place(now wire.Time, h *metadata.Host, d *metadata.Metadata, led []*Led, before map[wire.ShardID]Handover) (placing bool) {
	if l.given == nil {
		l.given = map[string]fitness.Load{}
	}
	l.awaitsLevel = false
	for _, s := range led {
		to := h.Leader(now, d, s.Shard, s.Level)
		placing = placing || to != ""
		l.awaitsLevel = l.awaitsLevel || to != "" && s.Level < feature.Shared
		m := Handover{s.Shard, to, Planned, now}
		if d.Plan.Counter == 0 {
			m.Why = Bootstrap
		}
		switch _, spreads := l.pending[s.Shard]; {
		case to == "" || to == l.Name || spreads:
		case before[s.Shard].To == to:
			l.pending[s.Shard] = before[s.Shard]
		case l.takes(s, &m):
			l.pending[s.Shard] = m
			g := l.given[to]
			l.given[to] = fitness.Load{Used: g.Used + s.Cost, Leads: g.Leads + 1}
		}
	}
	if !placing {
		clear(l.given)
	}
	return placing
}

// takes reports whether the node that the metadata names can take a shard.
func (l *Leadership) takes(s *Led, m *Handover) bool {
	to, fit := s.Fit[m.To]
	given := l.given[m.To]
	switch {
	case !fit:
		return false
	case m.Why == Bootstrap, s.Level < feature.Shared, s.Cost < negligible:
		return true
	case to.Leads+given.Leads+1 < l.leads-len(l.pending):
		return true // the numbers get more even
	}
	return to.Spare-given.Used-s.Cost >= (to.Used+to.Spare)/reserveDivisor
}

// spread gives away one shard if the node is too busy, and another node is not.
func (l *Leadership) spread(now wire.Time, led []*Led) {
	own, short := l.Processor.shortage()
	why := ShortOfCPU
	var hasRoom roomCheck
	switch {
	case short && own.Saturated():
		// A follower takes all the time that it gets, by working in smaller batches, and one with a
		// hidden quota seems smaller than it is. So a node of a similar size also has room if it
		// spends less on leading.
		hasRoom = func(to fitness.Load, s *Led) bool {
			return to.Spare > own.Spare || fitness.Similar(to.Used+to.Spare, own.Used) && to.Leading+s.Cost < l.leading
		}
	case short:
		// Nodes on one machine have the same spare time. Their figures differ by less than this.
		hasRoom = func(to fitness.Load, _ *Led) bool { return to.Spare > 2*own.Spare+max(own.Used/10, negligible) }
	case slices.ContainsFunc(led, func(s *Led) bool { return s.LinkFull }):
		why, hasRoom = ShortOfNetwork, func(to fitness.Load, _ *Led) bool { return to.Cores > 0 && !isFull(to) }
	default:
		return
	}
	// The busiest shard helps most. But it stays if it is most of the load, which would only move.
	led = slices.SortedStableFunc(slices.Values(led), func(a, b *Led) int { return cmp.Compare(b.Cost, a.Cost) })
	for _, s := range led {
		if to := s.leastLeading(hasRoom); to != "" && s.Fit[to].Leads+1 < l.leads && 2*s.Cost <= l.leading {
			l.pending[s.Shard], l.spreadAt = Handover{s.Shard, to, why, now}, now.Add(spreadEvery)
			return
		}
	}
}

// roomCheck reports whether a node has room for a shard.
type roomCheck func(fitness.Load, *Led) bool

// leastLeading returns the fit member with room that leads the fewest shards, or nothing.
func (s *Led) leastLeading(hasRoom roomCheck) (best string) {
	for _, name := range slices.Sorted(maps.Keys(s.Fit)) {
		if l := s.Fit[name]; hasRoom(l, s) && (best == "" || l.Leads < s.Fit[best].Leads) {
			best = name
		}
	}
	return best
}
