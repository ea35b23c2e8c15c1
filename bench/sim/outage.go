package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// outages is the script of [RunPowerLoss].
func (p *powerLoss) outages() {
	p.startRushes()
	p.work(busyFor)
	p.await(p.healing(), p.ledger.hasCommit)
	if p.plan().canPlayHalf() && p.w.chance(halfShare) {
		p.playHalf(audits[p.w.rand.Intn(len(audits))])
	} else {
		p.outage()
	}
	for range []int{0, 0, 1, 1, 1, 2}[p.w.rand.Intn(6)] {
		switch p.w.rand.Intn(4) {
		case 0:
			p.await(2*wire.Second, func() bool { return p.some(paxos.Forming) })
			p.wait(p.w.between(0, 10*wire.Millisecond))
		case 1:
			p.work(p.w.between(0, wire.Second))
		default:
			p.await(3*wire.Second, p.serves)
			p.work(p.w.between(0, 2*busyFor))
		}
		p.outage()
	}
}

// outage cuts the power of some hosts. It returns when all but one of them at most run again.
func (p *powerLoss) outage() {
	var victims []*host
	all := p.w.chance(0.15) || p.c.changes != nil && p.w.chance(0.4)
	for _, i := range p.w.rand.Perm(len(p.c.hosts)) {
		if p.c.hosts[i].name == "" {
			continue
		}
		if all || len(victims) == 0 || p.w.chance(0.5) {
			victims = append(victims, p.c.hosts[i])
		}
	}
	if p.plan().Changes {
		p.replan(nil)
	}
	if p.plan().Moves {
		p.hurry()
		g := p.reshard()
		if p.relax(); p.w.chance(0.4) {
			p.cutShard(g)
			return
		}
	}
	repair := p.disturb()
	// Time passes between two of the cuts, or between all.
	apart := []wire.Duration{0, 0, 0, 5 * wire.Millisecond, 40 * wire.Millisecond, 200 * wire.Millisecond}[p.w.rand.Intn(6)]
	gapAt, returns := -1, p.w.chance(0.3)
	if p.w.chance(0.15) {
		gapAt = 1 + p.w.rand.Intn(len(victims))
	}
	if len(victims) == len(p.c.hosts) && apart == 0 && gapAt < 0 {
		p.c.situations[powerAll]++
	}
	for i, h := range victims {
		if i == gapAt {
			gap := p.w.between(300*wire.Millisecond, 3*wire.Second)
			p.c.situations[powerApart] += int(min(1, gap/wire.Second))
			p.work(gap)
		} else if i > 0 && apart > 0 {
			p.work(p.w.between(0, apart))
		}
		if p.cutPower(h); returns && apart > 0 {
			p.w.after(p.w.between(0, 2*apart), func() { p.c.start(h) })
		}
	}
	repair()
	p.stayDown()
	p.restore(victims)
}

// cutShard lets the disks of a shard hang, and then cuts the power of its hosts. A move has them
// write at once, so a power loss would otherwise seldom take one of its entries.
func (p *powerLoss) cutShard(g wire.ShardID) {
	var victims []*host
	for _, s := range p.c.shards[g] {
		s.journal.hangs, victims = true, append(victims, s.host)
	}
	p.nemesis.count["disks hang"]++
	p.work(p.w.between(lossWindow/4, lossWindow))
	for _, h := range victims {
		p.cutPower(h)
		h.seats[g].journal.hangs = false
	}
	p.restore(victims)
}

// disturb sometimes begins another fault shortly before an outage. The result repairs it.
func (p *powerLoss) disturb() (repair func()) {
	n := p.nemesis
	all := []fault{
		{"disks hang", (*nemesis).hangDisks}, {"mute", (*nemesis).mute}, {"loss burst", (*nemesis).lossBurst}, {"pause", (*nemesis).pause},
		{"isolate", func(n *nemesis) func() { return n.partition(true, true) }}, {"separate", (*nemesis).separate},
	}
	if p.w.chance(0.5) || p.c.changes != nil && p.w.chance(0.5) {
		return func() {}
	}
	f := all[max(0, p.w.rand.Intn(len(all)+1)-1)]
	if repair = f.inject(n); repair == nil {
		return func() {}
	}
	n.count[f.name]++
	p.work(p.w.between(0, 4*lossWindow))
	return repair
}

// separate cuts all hosts off from each other, but not from the clients. At first leaders still
// reply early, and only the records of followers have these transactions.
func (n *nemesis) separate() func() {
	for h := range n.c.hosts {
		n.c.net.isolate(map[int]bool{h: true}, len(n.c.hosts), false, true)
	}
	return n.c.net.heal
}

// cutPower kills a host. What was not on disk is gone, except for a part of a write in progress.
func (p *powerLoss) cutPower(h *host) {
	if h.down {
		return
	}
	p.nemesis.count["power cut"]++
	for _, s := range running(h.hosted) {
		p.countCut(s)
	}
	if p.plan().AwaitSync {
		p.c.situations[powerSync]++
		p.c.kill(h) // costs as much
		return
	}
	for _, s := range h.hosted {
		if !s.learns() { // a learner has acknowledged nothing
			p.ledger.noteCut(s)
		}
		if j := &s.journal; !j.hangs && p.w.chance(0.1) {
			j.write(p.w.rand.Intn(len(j.waiting) + 1))
		}
		s.journal.waiting, s.journal.size, s.lost = nil, 0, true
	}
	p.c.kill(h)
	for _, s := range h.hosted {
		lost := func(members []string) bool {
			return p.c.majority(s.shard, members, (*hosted).lacksState)
		}
		if g := s.shard; slices.ContainsFunc(p.c.configurations(g), lost) {
			p.c.decided[g], _ = max(p.c.decided[g], p.c.epochs[g]).Next()
			p.memory.void = true
			p.c.moves.countPowerCut(g)
		}
	}
}

// lacksState reports whether a replica cannot help another one to recover. One that has never lost
// power recovers, too, after it has followed a cold start from the copy of another.
func (s *hosted) lacksState() bool {
	return s.lost || s.engine != nil && s.engine.State().Status == paxos.Recovering
}

func (p *powerLoss) majority(g wire.ShardID, is func(*hosted) bool) bool {
	return p.c.majority(g, p.c.members(g), is)
}

// countCut counts the situation in which a replica loses power.
func (p *powerLoss) countCut(s *hosted) {
	if p.plan().Changes {
		p.c.changes.countPowerCut(s)
	}
	switch s.engine.State().Status {
	case paxos.Recovering:
		p.c.situations[powerRecovering]++
	case paxos.Forming:
		p.c.situations[powerForming]++
	case paxos.Changing:
		p.c.situations[powerElecting]++
	case paxos.Normal:
		if s.journal.lags && s.journal.hangs {
			p.c.situations[powerHung]++
		}
	}
}

// stayDown sometimes leaves the power off for longer than the other shards remember a commit, and
// rarely for longer than they wait for anything.
func (p *powerLoss) stayDown() {
	switch share := p.w.rand.Float64(); {
	case !p.someShardDown():
	case p.report.Seed%50 == 0 && (!p.plan().Moves || p.report.Seed%250 == 0) && p.c.situations[outageMinutes] == 0: // too slow for more seeds
		p.c.situations[outageMinutes]++
		p.idle(p.w.between(125*wire.Second, 150*wire.Second))
	case share < 0.08:
		p.c.situations[outageSeconds]++
		p.idle(p.w.between(5500*wire.Millisecond, 7*wire.Second))
	}
}

// idle lets a long time pass with little load. In the end the shards that run get enough work to
// forget what is old.
func (p *powerLoss) idle(d wire.Duration) {
	p.wait(wire.Second)
	p.lull = 8 * lull
	p.wait(d - wire.Second)
	p.work(busyFor)
}

// restore starts the hosts. Sometimes the last ones come when shards have gone on without them,
// and rarely minutes after the others.
func (p *powerLoss) restore(hosts []*host) {
	early, share := len(hosts), p.w.rand.Float64()
	minutes := share < 0.003
	switch {
	case minutes:
		early = p.w.rand.Intn(early)
	case share < 0.15:
		early--
	case share < 0.35 && early > 3:
		early -= 2
	}
	for _, h := range hosts[:early] {
		if p.plan().Changes && h.down && p.w.chance(0.2) {
			p.c.readdress(h)
		}
		p.w.after(p.w.between(0, 100*wire.Millisecond), func() { p.c.start(h) })
	}
	p.wait(100 * wire.Millisecond)
	if early == len(hosts) {
		return
	}
	before := make([]wire.Epoch, p.plan().mostShards())
	copy(before, p.c.epochs)
	p.await(2*coldStartAfter+wire.Second, p.serves)
	if p.expectService(before); minutes && early < len(hosts)-1 {
		p.c.situations[outageMinutes]++
		p.idle(p.w.between(125*wire.Second, 150*wire.Second))
	}
	for _, h := range hosts[early:] {
		if h.down && slices.ContainsFunc(h.hosted, func(s *hosted) bool { return p.c.epochs[s.shard] > before[s.shard] }) {
			p.c.situations[coldWithout]++
		}
		p.c.start(h)
	}
}
