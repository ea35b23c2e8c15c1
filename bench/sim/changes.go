package sim

import (
	"fmt"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
)

// Situations of changes of members.
const (
	changeReplaced  = "change that replaced members"
	changeGrew      = "change from 3 members to 5"
	changeGrewAlone = "change from 1 member to 3"
	changeShrank    = "change from 5 members to 3"
	changeRenumbers = "member that got another number"
	changeVoid      = "Reconfigure that never took effect"
	changePowerCut  = "power cut between a Reconfigure and the last member's entry"
	changeCold      = "cold start with a Reconfigure"
	changeAccepted  = "accepted loss during a change"
	changeOutlived  = "loss during a change that needed no decision"
	changeForced    = "members published by an operator"
	learnerWiped    = "learner whose disk was replaced"
	learnerUnnamed  = "member that joined a configuration which names its former disk"
	learnerDeleted  = "learner deleted"
	memberDeleted   = "former member deleted"
	deletedHalf     = "crash between the deletion of a journal and of its promise"
)

// phase is a step of a change of members.
type phase int

const (
	unchanging phase = iota
	copying
	pausing
	sealing
	entering
	leaving
	phases
)

// leaderDies returns the situation in which a leader is killed in the phase.
func (p phase) leaderDies() string {
	return "leader dies while " + [phases]string{
		copying: "a learner copies", pausing: "it ends its term", sealing: "its log ends with a Reconfigure",
		entering: "members enter", leaving: "former members leave",
	}[p]
}

// changeSituations lists the situations of the runs of a mode with changes.
func changeSituations(m Mode) []Situation {
	all := within(always, changeReplaced, memberDeleted, clientRelocated, bootstrapped, nodeJoined)
	switch {
	case m.Power:
		return append(all, within(enough, changePowerCut, changeCold, changeVoid, coldStart, wholeKept)...)
	case m.Loss:
		return append(all, within(always, changeAccepted, continued)...)
	}
	for p := copying; p < phases; p++ {
		all = append(all, Situation{p.leaderDies(), enough})
	}
	return slices.Concat(all, within(enough, changeGrew, changeGrewAlone, changeShrank, changeRenumbers, learnerWiped, learnerDeleted,
		clientOutdated, bootstrapWiped, nodeEmptied, nodeRejoined, nodeMoved, nodeTwins, nodeInUse, nodeReplaced, plansAtOnce, watchCompared, keyExpired, kernelStored),
		within(soon, leadersGathered, leadersPlaced, leadersSpread, learnerUnnamed, deletedHalf, nodeDisplaced, nodeRemoved, deadDrained))
}

// drawChanges lets machines come and go. Some clusters begin with one replica.
func (p *Plan) drawChanges(seed int64, m Mode) {
	r := rand.New(rand.NewSource(seed ^ 0x6368616e6765))
	p.Changes, p.OlderLevel = true, false
	if !m.Loss && r.Intn(6) == 0 {
		p.Replicas, p.Hosts = 1, 1+r.Intn(2)
	}
	p.Spares = max(5, p.Hosts, p.Replicas+1) + 1 + r.Intn(2) - p.Hosts
}

// changes watches the members of all shards, and checks them. It knows more than any node.
type changes struct {
	c *cluster
	// entries has all that any node has had on its disk, and present is their layout.
	entries metadata.Metadata
	present layout
	shards  []lineage
	// plans are those that a node may still follow.
	plans []metadata.Plan
	// names counts the names that machines have had.
	names int
	// faults says that the nemesis is at work.
	faults bool
	// ambush, if set, is called after each iteration of a replica.
	ambush func(*hosted)
}

// lineage has the configurations of a shard.
type lineage struct {
	// entered are those that a replica has served in, the latest last. proposed are those that a
	// leader has appended to its log.
	entered  []*configuration
	proposed []*configuration
	// forced is the latest epoch that an operator has published.
	forced wire.Epoch
	// reloaded: since the latest configuration, a replica has started with a log that ends it.
	reloaded bool
}

// configuration is a list of members.
type configuration struct {
	epoch wire.Epoch
	names []string
	disks []uint64
	// changed: it began with a Reconfigure. in has the members that have had its log.
	changed bool
	in      map[string]bool
}

func (l *lineage) latest() *configuration { return l.entered[len(l.entered)-1] }

// learn takes the entries on the disk of a node.
func (ch *changes) learn(d *metadata.Metadata) {
	if d.Bootstrap != ch.entries.Bootstrap {
		ch.bootstrap(d.Bootstrap)
	}
	if ch.entries.Merge(d) {
		ch.present.set(topologyReply(&ch.entries, &ch.entries))
	}
	for _, a := range ch.entries.Added[len(ch.shards)-ch.c.plan.Shards:] {
		ch.c.addShard()
		ch.addLineage(a.Members)
		for _, h := range ch.c.hosts {
			if i := slices.Index(a.Members, h.name); i >= 0 {
				h.seats[a.ID].self = wire.ReplicaID(i)
			}
		}
		ch.c.situations[shardAdded]++
	}
}

// addLineage adds the next shard with its first members.
func (ch *changes) addLineage(members []string) {
	ch.shards = append(ch.shards, lineage{entered: []*configuration{{names: members, in: map[string]bool{}}}})
}

// reconfigureIn returns the configuration that an entry proposes, or nil.
func reconfigureIn(body []byte) *configuration {
	var b paxos.Batch
	var r struct {
		Origin paxos.Origin
		Names  []string
		Disks  []uint64
	}
	if paxos.DecodeBatch(body, &b) != nil || len(b.Reconfigure) == 0 {
		return nil
	}
	if err := wire.DecodeValue(b.Reconfigure, &r); err != nil {
		panic(err)
	}
	return &configuration{epoch: r.Origin.View.Epoch() + 1, names: r.Names, disks: r.Disks}
}

func (k *configuration) same(other *configuration) bool {
	return k.epoch == other.epoch && slices.Equal(k.names, other.names) && slices.Equal(k.disks, other.disks)
}

// inspect follows a replica through the configurations of its shard.
func (ch *changes) inspect(s *hosted, now *replica.State) {
	l, was := &ch.shards[s.shard], &s.seen
	if now.Last != was.Last || now.Epoch != was.Epoch || now.LastNormal != was.LastNormal {
		s.sealed = nil
		if !now.Role.Serving && now.Last > now.Chosen {
			s.sealed = reconfigureIn(s.engine.Core().Body(now.Last))
		}
		if k := s.sealed; k != nil && !slices.ContainsFunc(l.proposed, k.same) {
			l.proposed = append(l.proposed, k)
		}
	}
	if s.sealed != nil && s.sealed.epoch > now.Epoch && now.Role.Serving {
		ch.c.w.fail("%v: serves, and its log ends with a Reconfigure", s)
	}
	takesPart := func(status paxos.Status) bool { return status == paxos.Normal || status == paxos.Changing }
	if takesPart(now.Status) && (now.Epoch != was.Epoch || !takesPart(was.Status)) {
		ch.enter(s, now)
	}
}

// enter checks a replica that has begun to take part in a configuration.
func (ch *changes) enter(s *hosted, now *replica.State) {
	c, l, m := ch.c, &ch.shards[s.shard], s.engine.Membership()
	promise, _, _ := s.disk.Load()
	i := slices.IndexFunc(l.entered, func(k *configuration) bool { return k.epoch == now.Epoch })
	if i < 0 {
		k := &configuration{epoch: now.Epoch, names: m.Names, disks: promise.Formation.Members, changed: promise.Formation.Origin.Op != 0, in: map[string]bool{}}
		ch.follow(s, l, k)
		i, l.entered, l.reloaded = len(l.entered), append(l.entered, k), false
	}
	k := l.entered[i]
	if !slices.Equal(k.names, m.Names) {
		c.w.fail("%v: has the members %v in epoch %#x, and another replica %v", s, m.Names, now.Epoch, k.names)
		return
	}
	if k.changed && !k.in[s.host.name] {
		if s.self != paxos.Guest && s.self != m.Self {
			c.situations[changeRenumbers]++
		}
		if k.disks[m.Self] != promise.Formation.DiskID {
			c.situations[learnerUnnamed]++
		}
	}
	k.in[s.host.name], s.self = true, m.Self
	if k.changed && now.Status == paxos.Changing { // it has entered after the first view
		s.lost, s.wiped = false, false
	}
}

// follow checks that a new configuration follows the latest one.
func (ch *changes) follow(s *hosted, l *lineage, next *configuration) {
	c, last := ch.c, l.latest()
	for _, k := range l.proposed {
		if k.epoch == last.epoch+1 && !k.same(next) {
			c.situations[changeVoid]++
		}
	}
	stay := len(slices.DeleteFunc(slices.Clone(last.names), func(name string) bool { return !slices.Contains(next.names, name) }))
	switch from, to := len(last.names), len(next.names); {
	case next.epoch < last.epoch:
		c.w.fail("%v: begins epoch %#x after epoch %#x has begun", s, next.epoch, last.epoch)
	case !next.changed:
		if l.reloaded && ch.c.plan.async() && !ch.c.accepting {
			c.situations[changeCold]++
		}
		// Only an operator may give up a configuration whose disks are all lost.
		if !slices.Equal(next.names, last.names) && !ch.c.accepting {
			c.w.fail("%v: begins a generation with %v after %v have served", s, next.names, last.names)
		}
	case next.epoch != last.epoch+1 || stay < wire.Majority(from):
		c.w.fail("%v: enters epoch %#x with %v after epoch %#x with %v", s, next.epoch, next.names, last.epoch, last.names)
	case from == to:
		c.situations[changeReplaced]++
	case from == 1:
		c.situations[changeGrewAlone]++
	case from == 3:
		c.situations[changeGrew]++
	case from == 5 && to == 3:
		c.situations[changeShrank]++
	}
}

// checkPublication checks that a majority has entered a configuration that a replica publishes.
func (ch *changes) checkPublication(s *hosted, m paxos.Membership) {
	l := &ch.shards[s.shard]
	for _, k := range l.entered {
		if k.epoch == m.Epoch && k.changed && len(k.in) < wire.Majority(len(k.names)) && l.forced != m.Epoch {
			ch.c.w.fail("%v: publishes %v, and only %v have entered", s, m.Names, k.in)
		}
	}
}

// checkDeletion checks that the latest configuration does not name the disk of a replica.
func (ch *changes) checkDeletion(s *hosted) {
	if ch.c.removed(s.shard) {
		ch.c.moves.checkRemoval(s)
		return
	}
	promise, _, _ := s.disk.Load()
	if k := ch.shards[s.shard].latest(); slices.Contains(k.disks, promise.Formation.DiskID) {
		ch.c.w.fail("%v: is deleted, and its disk is one of %v in epoch %#x", s, k.names, k.epoch)
	}
	if s.learns() {
		ch.c.situations[learnerDeleted]++
	} else {
		ch.c.situations[memberDeleted]++
	}
}

// learns reports whether the disk of a replica is that of a learner.
func (s *hosted) learns() bool {
	promise, written, _ := s.disk.Load()
	return written && promise.Replica == paxos.Guest
}

// phase returns the step of the change that a shard is in.
func (ch *changes) phase(g wire.ShardID) phase {
	k, some := ch.shards[g].latest(), func(is func(*hosted) bool) bool { return slices.ContainsFunc(ch.c.shards[g], is) }
	switch {
	case k.changed && k.epoch > ch.entries.Shard(g).Epoch:
		return entering
	case some(func(s *hosted) bool { return s.sealed != nil && s.sealed.epoch > k.epoch }):
		return sealing
	case some(func(s *hosted) bool { return s.engine != nil && s.seen.Role.Pausing && s.seen.Role.Serving }):
		return pausing
	case some((*hosted).learns):
		return copying
	case some(func(s *hosted) bool { return !slices.Contains(k.names, s.host.name) }):
		return leaving
	}
	return unchanging
}

// countKill counts the situations in which a host is killed.
func (ch *changes) countKill(h *host) {
	for _, s := range running(h.hosted) {
		ch.c.moves.countKill(s)
		if p := ch.phase(s.shard); p != unchanging && s.seen.Role.Leads {
			ch.c.situations[p.leaderDies()]++
		}
	}
}

// countPowerCut counts the situation in which a replica loses power.
func (ch *changes) countPowerCut(s *hosted) {
	if k := ch.shards[s.shard].latest(); ch.phase(s.shard) == sealing || k.changed && len(k.in) < len(k.names) {
		ch.c.situations[changePowerCut]++
	}
}

// unrest says why the plan is not carried out, or returns "".
func (ch *changes) unrest() string {
	var first *metadata.Metadata
	for _, h := range ch.c.hosts {
		switch {
		case h.name == "":
			continue
		case !h.answers():
			return fmt.Sprintf("host %d does not run as %s", h.id, h.name)
		case ch.c.twinned(h.name):
			return fmt.Sprintf("two processes are %s", h.name)
		case first == nil:
			first = h.node.stored
		}
		d := h.node.stored
		if d.Plan.ID != first.Plan.ID || !slices.Equal(d.Nodes, first.Nodes) || h.node.saving ||
			!slices.EqualFunc(d.Shards, first.Shards, func(a, b metadata.Shard) bool { return a.Epoch == b.Epoch }) {
			return fmt.Sprintf("%s has other facts than the first node", h.name)
		}
	}
	for g, shard := range ch.c.shards {
		if ch.c.removed(wire.ShardID(g)) {
			continue
		}
		entry, k := first.Shard(wire.ShardID(g)), ch.shards[g].latest()
		done := entry.Epoch == k.epoch && metadata.SameMembers(entry.Members, first.Wanted(entry.ID)) && len(shard) == len(k.names)
		for _, s := range shard {
			done = done && s.engine != nil && s.seen.Epoch == k.epoch && (s.sealed == nil || s.sealed.epoch <= k.epoch) && !s.seen.Role.Pausing
		}
		if !done {
			return fmt.Sprintf("shard %d does not have just the members of the plan", g)
		}
	}
	return ""
}

// describe lists the nodes and the replicas, for the report of a failure.
func (ch *changes) describe() (text string) {
	for _, h := range ch.c.hosts {
		if h.name != "" && !h.answers() {
			text += fmt.Sprintf("\n  host %d does not run as %s", h.id, h.name)
		}
	}
	for g, shard := range ch.c.shards {
		entry, k := ch.entries.Shards[g], ch.shards[g].latest()
		text += fmt.Sprintf("\n  shard %d: entered %v in epoch %#x, published %v in epoch %#x, wanted %v",
			g, k.names, k.epoch, entry.Members, entry.Epoch, ch.entries.Wanted(entry.ID))
		text += ch.c.moves.describe(entry.ID)
		for _, s := range running(shard) {
			st, change := s.engine.State(), s.engine.Change()
			text += fmt.Sprintf("\n    %s: %v, %v in view %#x, chosen %#x of %#x, lost %v, waits for %v %v",
				s.host.name, st.Stage, st.Status, uint64(st.Promised), uint64(st.Chosen), uint64(st.Last), s.lost, change.Waits, change.Nodes)
		}
	}
	return text
}
