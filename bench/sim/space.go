package sim

import (
	"context"
	"maps"
	"math"
	"math/rand"
	"slices"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// Disks that are short of space. A host reports a fixed room for as long as the fault lasts, and
// its journals store whatever its replicas accept. So a run tests what replicas do about the
// report (paxos/space.go), and not how package server measures and divides a disk.
//
// One short disk must stop no write, whatever has happened before. So one disk stays short after
// all other faults are repaired, until a client has written to each shard.

// Situations of runs with short disks.
const (
	memberRests      = "member that rests for lack of disk space"
	restsInElection  = "member that rests during a view change"
	restsInRecovery  = "member that rests during its recovery"
	servedWhileShort = "service after the repair, with one short disk"
	shardOutOfSpace  = "leader whose shard has no disk space"
)

const (
	// firstSpaceSeed is above the seeds that tests and mutants name, which keep their runs.
	firstSpaceSeed = 1000
	// diskReserve and diskGrace are those of a small disk in package server.
	diskReserve, diskGrace = 4 << 20, 2 << 20
	// ampleRoom is that of a disk without the fault. littleRoom is less than a large value needs.
	ampleRoom, littleRoom = 1 << 30, 100 << 10
	// longestShortage exceeds [longestFault], so that a shortage can span other faults and the
	// recovery from them.
	longestShortage = 2 * longestFault
	// shortageCaller is the number of the caller that writes while one disk stays short.
	shortageCaller = 59_000
)

var shortDisk = fault{"short disk", (*nemesis).shortenDisks}

// drawSpace lets the disks report their room in half of the runs with journals. It uses a random
// stream of its own.
func (p *Plan) drawSpace(seed int64) {
	p.Space = p.Journal && seed >= firstSpaceSeed && rand.New(rand.NewSource(seed^0x7370616365)).Intn(2) == 0
}

// spaceWith returns the report of a disk with some room.
func spaceWith(room int64) paxos.Space {
	return paxos.Space{Room: room, Later: room, Free: max(room+diskReserve, 1), Grace: diskGrace}
}

// drawShortage draws the report of a short disk.
func drawShortage(r *rand.Rand) paxos.Space {
	little := int64(math.Pow(littleRoom, r.Float64())) // all orders of magnitude are equally likely
	rooms := []int64{little, little, 0, -little, little - diskGrace, -diskGrace - little, -diskReserve}
	i := r.Intn(len(rooms) + 1)
	if i == len(rooms) { // package server reports this for a disk whose writes fail
		return paxos.Space{Room: math.MinInt64 / 2, Later: math.MaxInt64 / 2}
	}
	space := spaceWith(rooms[i])
	space.Later += []int64{0, 0, little, ampleRoom}[r.Intn(4)]
	return space
}

// short reports whether the host's disk is short of space.
func (h *host) short() bool { return h.shortage != paxos.Space{} }

// space implements [engine.Space].
func (h *host) space(_, _ int64) (paxos.Space, int) {
	if h.short() {
		return h.shortage, len(h.hosted)
	}
	return spaceWith(ampleRoom), len(h.hosted)
}

// startShortages makes disks short of space again and again, beside the other faults.
func (n *nemesis) startShortages() {
	c := n.c
	if !c.plan.Space {
		return
	}
	c.w.after(3*n.gap+c.plan.thinning(c.w.now)+c.w.between(0, longestFault), func() {
		if n.over || n.cut.spares(shortDisk.name, n.total()) {
			return
		}
		repair := shortDisk.inject(n)
		n.count[shortDisk.name]++
		c.w.after(c.w.between(20*wire.Millisecond, longestShortage), func() {
			repair()
			n.startShortages()
		})
	})
}

// shortenDisks makes the disks of some hosts short of space: often of one, or of all.
func (n *nemesis) shortenDisks() func() {
	c, r := n.c, n.c.w.rand
	count := []int{1, 1 + r.Intn(len(c.hosts)), 1 + r.Intn(len(c.hosts)), len(c.hosts)}[r.Intn(4)]
	for _, i := range r.Perm(len(c.hosts))[:count] {
		c.hosts[i].shortage = drawShortage(r)
	}
	return n.freeSpace
}

// freeSpace gives the disks their room back, except for one that stays short.
func (n *nemesis) freeSpace() {
	for _, h := range n.c.hosts {
		if h != n.staysShort {
			h.shortage = paxos.Space{}
		}
	}
}

// leaveOneShort gives all disks but one their room back. It leaves none short if a shard may need
// that disk: a single replica does, and with changes another member may be dead.
func (n *nemesis) leaveOneShort() {
	c := n.c
	if i := slices.IndexFunc(c.hosts, (*host).short); i >= 0 && c.plan.Replicas >= 3 && !c.plan.Changes {
		n.staysShort = c.hosts[i]
	}
	n.freeSpace()
}

// endShortage fails the run unless a client can write to each shard while the last disk is still
// short. Then that disk gets its room back.
func (s *simulation) endShortage() {
	h := s.nemesis.staysShort
	if h == nil {
		return
	}
	c, served := s.clients[0].newCaller(shortageCaller), false
	put := func(ctx context.Context) { served = c.putToEachShard(ctx) }
	for end := s.w.now.Add(s.healing()); c.await(end.Sub(s.w.now), put) && !served; {
		s.wait(100 * wire.Millisecond) // an idle client can replace a revoked credential
	}
	if !served {
		s.w.fail("a shard takes no write, and only host %d is short of space, with %+v: %s", h.id, h.shortage, s.unrest())
	}
	s.c.situations[servedWhileShort]++
	s.nemesis.staysShort = nil
	s.nemesis.freeSpace()
}

// putToEachShard draws many keys, and puts one to each shard that owns any of them. It reports
// whether all puts have committed.
func (c *caller) putToEachShard(ctx context.Context) bool {
	const keys = 100
	byShard := map[wire.ShardID]string{}
	for range keys {
		key := scratchPrefix + c.Unique()
		byShard[c.s.c.shardOf([]byte(key))] = key
	}
	return !slices.ContainsFunc(slices.Sorted(maps.Values(byShard)), func(key string) bool {
		return !c.Run(ctx, func(ctx context.Context, r programs.Record) error {
			r.Used(programs.Use{Kind: programs.UseWrite, Keys: []string{key}})
			return c.DB.Put(ctx, key, nil)
		})
	})
}

// countSpace counts the situations of short disks that one iteration of a replica shows.
func (s *hosted) countSpace(now *replica.State) {
	if !s.host.short() {
		return
	}
	c := s.c
	switch rests := s.engine.Presence().Rests; {
	case rests && now.Status == paxos.Normal:
		c.situations[memberRests] = 1
	case rests && now.Status == paxos.Changing:
		c.situations[restsInElection] = 1
	case rests && now.Status == paxos.Recovering:
		c.situations[restsInRecovery] = 1
	}
	if now.Role.Serving {
		if _, later, _ := s.engine.Core().Disks().Room(); later <= 1 {
			c.situations[shardOutOfSpace] = 1
		}
	}
}
