package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

// How many nodes may lose their state while members change. Each configuration tolerates f of its
// own members, so the limit holds for each that a shard has, or may get from a plan.

// forgetting is for how long a leader may take a node for ready after its last answer.
const forgetting = wire.Second

// quorum is a list of nodes of which f may lack their state.
type quorum struct {
	names []string
	f     int
}

func quorumOf(names []string) quorum { return quorum{names, wire.MaxFailures(len(names))} }

// members returns the latest members of a shard.
func (c *cluster) members(g wire.ShardID) []string {
	if c.changes == nil {
		return c.topology.Groups[g].Members
	}
	return c.changes.shards[g].latest().names
}

// configurations returns the published members of a shard, and those that a log has named since.
func (c *cluster) configurations(g wire.ShardID) (all [][]string) {
	if c.changes == nil {
		return [][]string{c.members(g)}
	}
	if int(g) >= len(c.shards) {
		return nil
	}
	l, published := &c.changes.shards[g], c.changes.entries.Shard(g)
	for _, k := range l.entered {
		if k.epoch >= published.Epoch {
			all = append(all, k.names)
		}
	}
	for _, k := range l.proposed {
		if k.epoch > l.latest().epoch {
			all = append(all, k.names)
		}
	}
	return all
}

// majority reports whether more than f of some members of a shard are in a state.
func (c *cluster) majority(g wire.ShardID, members []string, is func(*hosted) bool) bool {
	n := 0
	for _, name := range members {
		if slices.ContainsFunc(c.hosts, func(h *host) bool { return h.name == name && is(h.seats[g]) }) {
			n++
		}
	}
	return n > wire.MaxFailures(len(members))
}

// onTheWay returns the quorums that a shard has while it goes to the wanted members. If that takes
// several steps, they depend on who is down, so one quorum stands for all of them.
func onTheWay(members, wanted []string) []quorum {
	gone := slices.DeleteFunc(slices.Clone(members), func(name string) bool { return slices.Contains(wanted, name) })
	steps := slices.Concat(metadata.Steps(members, wanted, nil), metadata.Steps(members, wanted, gone))
	if len(steps) <= 2 {
		return []quorum{quorumOf(wanted)}
	}
	q := quorum{slices.Concat(gone, wanted), wire.MaxFailures(len(wanted))}
	for _, step := range steps {
		q.f = min(q.f, wire.MaxFailures(len(step)))
	}
	return []quorum{q}
}

// quorums returns those that a shard has, or may get from some plans.
func (ch *changes) quorums(g wire.ShardID, plans []metadata.Plan) (all []quorum) {
	for _, p := range plans {
		if int(g) >= len(ch.shards) && int(g) < len(p.Members) {
			all = append(all, quorumOf(p.Members[g]))
		}
	}
	for _, members := range ch.c.configurations(g) {
		all = append(all, quorumOf(members))
		for _, p := range plans {
			if int(g) < len(p.Members) && len(p.Members[g]) > 0 {
				all = append(all, onTheWay(members, p.Members[g])...)
			}
		}
	}
	return all
}

// possibleShards lists the shards that exist, and those that a plan may add.
func (ch *changes) possibleShards() []wire.ShardID {
	all := ch.c.shardIDs()
	for g := len(ch.shards); g < ch.c.plan.mostShards(); g++ {
		all = append(all, wire.ShardID(g))
	}
	return all
}

// lacks reports whether a shard cannot count on a node.
func (ch *changes) lacks(g wire.ShardID, name string) bool {
	c := ch.c
	i := slices.IndexFunc(c.hosts, func(h *host) bool { return h.name == name })
	if i < 0 || c.twinned(name) || c.hosts[i].dead || c.hosts[i].down && !c.plan.Journal {
		return true
	}
	h := c.hosts[i]
	named := slices.ContainsFunc(c.configurations(g), func(members []string) bool { return slices.Contains(members, name) })
	if int(g) < len(ch.shards) && ch.unnamed(h.seats[g]) {
		return true
	}
	return h.seats[g].lost && (named || h.down || c.w.now.Sub(h.killedAt) < forgetting)
}

// unnamed reports whether a change names an earlier disk of a replica's node. The replica then has
// to recover once more, in the next configuration, also if the earlier disk had entered that.
func (ch *changes) unnamed(s *hosted) bool {
	l := &ch.shards[s.shard]
	promise, _, _ := s.disk.Load()
	return slices.ContainsFunc(append(slices.Clip(l.proposed), l.latest()), func(k *configuration) bool {
		i := slices.Index(k.names, s.host.name)
		return i >= 0 && k.epoch.Configuration() > 0 && k.epoch >= l.latest().epoch && k.disks[i] != promise.Formation.DiskID &&
			(k.epoch > l.latest().epoch || !l.latest().in[s.host.name] || promise.Formation.Epoch < k.epoch)
	})
}

// exceeds reports whether too many nodes of a quorum lack their state, with some more.
func (ch *changes) exceeds(g wire.ShardID, q quorum, more []string) bool {
	n := 0
	for _, name := range q.names {
		if slices.Contains(more, name) || ch.lacks(g, name) {
			n++
		}
	}
	return n > q.f
}

// tolerates reports whether some hosts may lose the state of the replicas that loses selects.
func (ch *changes) tolerates(victims []*host, loses func(*hosted) bool) bool {
	for _, g := range ch.possibleShards() {
		var names []string
		for _, h := range victims {
			if loses(h.seats[g]) {
				names = append(names, h.name)
			}
		}
		for _, q := range ch.quorums(g, ch.plans) {
			if slices.ContainsFunc(names, func(name string) bool { return slices.Contains(q.names, name) }) && ch.exceeds(g, q, names) {
				return false
			}
		}
	}
	return true
}

// allows reports whether all shards would tolerate their present failures under another plan.
func (ch *changes) allows(p metadata.Plan) bool {
	return !slices.ContainsFunc(ch.possibleShards(), func(g wire.ShardID) bool {
		return slices.ContainsFunc(ch.quorums(g, []metadata.Plan{p}), func(q quorum) bool { return ch.exceeds(g, q, nil) })
	})
}

// mayLose reports whether a host runs, and may lose all that it has.
func (c *cluster) mayLose(h *host) bool {
	if c.changes == nil {
		return !h.down && c.away() < wire.MaxFailures(c.plan.Replicas)
	}
	return !h.down && !c.twinned(h.name) && c.changes.tolerates([]*host{h}, func(*hosted) bool { return true })
}
