package sim

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/replica"
)

// Situations of new shards, and of replicas that have lost their state or their disk.
const (
	clusterBootstrapped = "replica that formed its group"
	bootstrappedLate    = "founding member that joined after the first entries"
	formedAgain         = "group formed again in a later epoch"
	recovered           = "recovery"
	returned            = "recovery after the loss of a disk"
	sawLoss             = "replica that reported data loss"
	forgotten           = "replica that restarted after an accepted loss"
	recoveryView        = "recovery into a later view than the one on disk"
	recoveryMet         = "view change during a recovery"
)

// powerUp starts the hosts for the first time, one after another. In some runs a disk fails while
// the shards are being formed.
func (c *cluster) powerUp() {
	last := wire.Duration(0)
	for _, h := range c.hosts[:c.plan.Hosts] {
		h.down = true
		at := c.w.between(0, 50*wire.Millisecond)
		last = max(last, at)
		c.w.after(at, func() { c.start(h) })
	}
	if c.changes != nil { // the bootstrap comes first
		last += c.w.between(0, 3*gossip.AskSoon)
	}
	if c.w.chance(0.4) {
		c.w.after(last+c.w.between(0, 6*wire.Millisecond), c.breakDisk)
	}
}

func (c *cluster) breakDisk() {
	h := c.expendable()
	if h == nil {
		return
	}
	if c.changes != nil && !h.answers() {
		c.situations[bootstrapWiped]++
	}
	c.kill(h)
	h.wipe()
	c.w.after(c.w.between(0, 30*wire.Millisecond), func() { c.start(h) })
}

func (c *cluster) kill(h *host) {
	if c.changes != nil {
		c.changes.countKill(h)
	}
	h.down, h.node, h.killedAt = true, nil, c.w.now
	c.reconfigure(h)
	for _, s := range h.hosted {
		s.forget()
		s.kill()
	}
}

func (c *cluster) start(h *host) {
	if !h.down || h.dead || h.name == "" {
		return
	}
	h.down, h.paused = false, false
	if c.changes != nil {
		c.startNode(h)
		return
	}
	for _, s := range h.hosted {
		s.boot()
	}
}

// wipe deletes a host's disks. The host must be down.
func (h *host) wipe() {
	h.file, h.reclaims = nil, false
	for _, s := range h.hosted {
		if s.learns() {
			s.c.situations[learnerWiped]++
		}
		s.disk, s.sealed = disk{}, nil
		s.journal.lose()
		s.lost, s.wiped = true, true
	}
}

// forget records that a replica goes down with state that it will have to recover.
func (s *hosted) forget() {
	s.journal.end()
	s.journal.takePinned()
	if !s.complete() {
		s.lost = true
	}
}

// live follows a replica through the generations of its shard.
func (c *cluster) live(s *hosted, now *replica.State) {
	was := &s.seen
	if now.Lost && !was.Lost {
		c.situations[sawLoss]++
	}
	if now.Status != paxos.Normal || was.Status == paxos.Normal || was.Status == paxos.Changing {
		return
	}
	if was.Status == paxos.Recovering && now.LastNormal > s.served {
		c.situations[recoveryMet]++
	}
	switch {
	case was.Status == paxos.Recovering && s.wiped:
		c.situations[returned]++
	case was.Status == paxos.Recovering:
		c.situations[recovered]++
		if now.LastNormal > s.promised {
			c.situations[recoveryView]++
		}
	case was.Status != paxos.Learning:
		c.found(s, now)
	}
	s.lost, s.wiped = false, false
	c.begin(s, first(now.Epoch))
}

// first returns the first epoch of the same generation.
func first(e wire.Epoch) wire.Epoch { return e.Generation().Epoch() }

// found counts a replica that began with an empty log.
func (c *cluster) found(s *hosted, now *replica.State) {
	c.situations[clusterBootstrapped]++
	if len(c.chosen[s.shard]) > 0 && first(now.Epoch) == c.epochs[s.shard] {
		c.situations[bootstrappedLate]++
	}
	switch {
	case first(now.Epoch) > c.decided[s.shard]:
		c.situations[formedAgain]++
	case first(now.Epoch) > 0:
		c.situations[forgotten]++
	}
}

// begin checks that a shard begins a new epoch only if nothing is lost or the loss was accepted,
// and that no replica continues in an earlier epoch.
func (c *cluster) begin(s *hosted, e wire.Epoch) {
	g := s.shard
	if e > c.epochs[g] {
		if len(c.chosen[g]) > 0 && e > c.decided[g] {
			c.w.fail("%v: begins epoch %#x with %d entries chosen in epoch %#x", s, e, len(c.chosen[g]), c.epochs[g])
		}
		c.expectCopy(s)
		c.epochs[g], c.views[g] = e, e.First()
		clear(c.chosen[g])
		clear(c.hashes[g])
	}
	if e < c.epochs[g] {
		c.w.fail("%v: continues in epoch %#x after epoch %#x has begun", s, e, c.epochs[g])
	}
}
