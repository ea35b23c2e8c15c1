package paxos

import (
	"math"

	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/paxos/times"
)

// Disks that are short of space. A group needs only a majority of its disks, so one short disk
// stops no write:
//
//   - Followers report their room in their echoes.
//   - The leader names the members that it can spare in its heartbeats. A spared member without
//     room rests: it stores no entries, and copies no log. It still votes. To the protocol that is
//     only a loss of messages, so no safety property depends on this file.
//   - A leader without room transfers the leadership if a majority has room without it.
//   - Otherwise its owner admits only what frees space, see [Disks.Room]. Members that are not
//     spared store that in their reserve.

// Space is what a replica's disk has left, in bytes. The zero Space is no limit.
type Space struct {
	// Room is what may be stored before the reserve begins. It is negative within the reserve.
	Room int64
	// Later is what Room will be after the checkpoints that are due.
	Later int64
	// Free includes the reserve. Grace is the part of the reserve that a replica uses before it
	// rests. So if all disks fill up together, the writes end first, and all members get the
	// deletes.
	Free, Grace int64
}

const (
	// noRoom is the least room in an echo, because 0 is no limit there.
	noRoom = 1
	// leastAllowance is what a member that is needed always tries to store: any ordinary entry.
	leastAllowance = 2 << 20
)

// ownSpace decides what this replica stores.
type ownSpace struct {
	Space
	// data is the size of this replica's data, with its old versions.
	data int64
	// spared and shrunk are from the last heartbeat. shrunk is by how much the leader's data is
	// smaller than this replica's. A member that rests misses deletes and the removal of old
	// versions, and gains that much room by catching up.
	spared bool
	shrunk int64
	// wanted is the size of the last entry or copy that did not fit. It counts until wantedUntil.
	wanted      int64
	wantedUntil Time
}

func (s *ownSpace) limited() bool { return s.Space != Space{} }

// needs returns the least room that is of any use.
func (s *ownSpace) needs(now Time) int64 {
	if now < s.wantedUntil {
		return s.wanted
	}
	return noRoom + 1
}

// allowance returns how much may be stored in one step.
func (s *ownSpace) allowance() int64 {
	switch {
	case !s.limited():
		return math.MaxInt64
	case s.spared:
		return s.Room + s.Grace + s.shrunk
	}
	return max(s.Free/2, s.Room, leastAllowance)
}

func (s *ownSpace) rests(now Time) bool { return s.allowance() < s.needs(now) }

func (s *ownSpace) short(now Time) bool {
	return s.limited() && (s.Room < s.needs(now) || s.rests(now))
}

func (s *ownSpace) want(now Time, bytes int64, t *Timing) {
	s.wanted, s.wantedUntil = bytes, now.Add(times.WantedElections*t.Election)
}

// takes reports whether some bytes may be stored. If not, the replica rests until they fit.
func (s *ownSpace) takes(now Time, bytes int, t *Timing) bool {
	if s.rests(now) {
		return false
	}
	if int64(bytes) > s.allowance() {
		s.want(now, int64(bytes), t)
		return false
	}
	return true
}

// report returns the room and the later room for an echo.
func (s *ownSpace) report(now Time) (room, later int64) {
	switch {
	case !s.limited():
		return 0, 0
	case s.short(now):
		return noRoom, max(s.Later, noRoom)
	}
	return s.Room, max(s.Later, s.Room)
}

// Disks is a core's view of the space on the disks of its group.
type Disks struct{ *Core }

// Disks returns that view.
func (c *Core) Disks() Disks { return Disks{c} }

// SetSpace sets what this replica's disk has left.
func (c Disks) SetSpace(s Space) { c.space.Space = s }

// SetDataBytes sets the size of this replica's data. Old versions count, because checkpoints have
// them.
func (c Disks) SetDataBytes(bytes int64) { c.space.data = bytes }

// WantRoom says that the owner of a leader has a command of so many bytes, for which the room of
// [Disks.Room] does not suffice. If only this replica lacks it, it transfers the leadership.
func (c Disks) WantRoom(bytes int64) { c.space.want(c.now, bytes, &c.cfg.Timing) }

// Room returns how many bytes this leader and a majority can store, and how many a majority can
// store after its checkpoints. of is the member with the least room.
func (c Disks) Room() (room, later int64, of ReplicaID) {
	room, later, of = math.MaxInt64, math.MaxInt64, c.cfg.Self
	if c.space.limited() {
		room, later = max(c.space.Room, 0), max(c.space.Later, 0)
	}
	least := room
	for _, r := range c.members.others() {
		if its := c.followers.room(r); its < least {
			least, of = its, r
		}
	}
	// A silent member has no room. One that has just paused may still have it later.
	lately := func(r ReplicaID) bool { return c.now.Sub(c.followers.heard(r)) <= c.presence.bound(&c.cfg.Timing) }
	return min(room, c.ofMajority(room, c.stores, c.followers.room)), c.ofMajority(later, lately, c.followers.laterRoom), of
}

// ofMajority returns the room that a majority of the members has. Without a majority that counts,
// the group stands still for another reason, and there is no limit.
func (c Disks) ofMajority(own int64, counts func(ReplicaID) bool, room func(ReplicaID) int64) int64 {
	if !c.members.majorityWithSelf(counts) {
		return math.MaxInt64
	}
	return int64(c.members.quorumOp(Op(own), func(r ReplicaID) Op {
		if !counts(r) {
			return 0
		}
		return Op(room(r))
	}))
}

// stores reports whether a follower would store entries if it had room. In the beginning of a view
// all count, or members that rest would begin to copy the log at each change of leader.
func (c Disks) stores(r ReplicaID) bool {
	return c.present(r) && (c.followers.known(r) || c.now < c.lead.began.Add(c.cfg.Timing.Election/2))
}

// short returns the followers that have reported that they have no room.
func (c Disks) short() (short fitness.Set) {
	for _, r := range c.members.others() {
		if c.followers.room(r) <= noRoom {
			short |= 1 << r
		}
	}
	return short
}

// spared returns the followers that may rest. If those with room are too few, the ones that lack
// the least are needed. If the log stands still all the same, all are needed.
func (c Disks) spared() fitness.Set {
	if !c.space.limited() || c.stalledSince() != 0 {
		return 0
	}
	short, spared := c.short(), ^fitness.Set(0)
	for _, r := range c.members.bestFollowers(func(a, b ReplicaID) bool {
		if c.stores(a) != c.stores(b) {
			return c.stores(a)
		}
		if short.Has(a) != short.Has(b) {
			return short.Has(b)
		}
		return c.followers.acked(a) > c.followers.acked(b)
	}) {
		if !c.stores(r) {
			return 0
		}
		spared &^= short & (1 << r)
	}
	return spared
}

// tellSpace adds what followers need to know about space to a heartbeat. They pass over members
// without room in an election.
func (c Disks) tellSpace(hb *Heartbeat) {
	hb.Findings.Degraded |= c.short()
	if hb.Spared = c.spared(); hb.Spared != 0 {
		hb.DataBytes = c.space.data
	}
	c.lead.resting = hb.Spared & c.short()
}

// learnSpace takes a heartbeat, also of a view that this replica has not entered because it rests.
func (c Disks) learnSpace(m *Message, hb *Heartbeat) {
	if m.View >= c.promised && m.Sender == c.members.leader(m.View) && c.space.limited() {
		c.space.spared, c.space.shrunk = hb.Spared.Has(c.cfg.Self), c.space.data-hb.DataBytes
	}
}

// roomier returns the member to which a leader without room transfers the leadership. There is one
// only if a majority has room without this leader.
func (c Disks) roomier() (best ReplicaID, ok bool) {
	if !c.leads() || !c.space.short(c.now) {
		return 0, false
	}
	fits := func(r ReplicaID) bool {
		return r != c.cfg.Self && c.present(r) && c.followers.hasEchoed(r) && c.presence.behindSince[r] == 0 &&
			c.followers.room(r) >= c.space.needs(c.now)
	}
	if !c.members.majority(fits) {
		return 0, false
	}
	return c.members.bestFollowers(func(a, b ReplicaID) bool {
		if fits(a) != fits(b) {
			return fits(a)
		}
		if c.fitness.Avoids(a) != c.fitness.Avoids(b) {
			return c.fitness.Avoids(b)
		}
		return c.followers.room(a) > c.followers.room(b)
	})[0], true
}
