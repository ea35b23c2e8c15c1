package paxos

import "github.com/anodekv/anode/paxos/times"

// Strain. On a busy machine processes wait for the processor, for longer than the election timeout.
// A new leader would wait just as long, and each change adds synced writes and retransmitted
// requests. Two rules keep the leader:
//
//   - A replica that has not run blames nobody for that time. It first listens for an election
//     timeout. The others may have stood still with it, or their messages may be in its queue.
//   - Long silences that end again and again make the timeout longer. The silence of a crashed
//     replica does not end, and a single one may be chance.
//
// No safety property depends on a timeout, except for the lease, which does not change.

const (
	// A silence is long from half an election timeout on. The timeout grows by silenceFactor times
	// the rest.
	silenceFactor = 4
	// easeDivisor is the divisor of the passing time by which the timeout shrinks again.
	easeDivisor = 20
)

// strain is what a replica has seen of delays, in any view.
type strain struct {
	// added is by how much the timeout was longer at the time addedAt.
	added   Duration
	addedAt Time
	// silenceEnded is the end of the last long silence, or 0.
	silenceEnded Time
	// listenUntil is when a replica that has not run has listened for long enough.
	listenUntil Time
	patience    patience
}

// extra returns by how much timeouts are longer.
func (s *strain) extra(now Time) Duration { return max(0, s.added-now.Sub(s.addedAt)/easeDivisor) }

// heard records a message of a replica whose last one has arrived at the time since.
func (s *strain) heard(now, since Time, election Duration) {
	silence := now.Sub(since) - s.patience.extra
	if silence <= election/2 || silence > times.MaxElections*election {
		return
	}
	// Silences that overlap have one cause.
	if last := s.silenceEnded; last != 0 && last <= since && now.Sub(last) <= times.RepeatElections*election {
		s.added, s.addedAt = max(s.extra(now), min(silenceFactor*(silence-election/2), (times.MaxElections-1)*election)), now
	}
	s.silenceEnded = now
}

// overdue reports whether a replica that was heard at a time counts as failed.
func (s *strain) overdue(now, heard Time, timeout, election Duration) bool {
	silence := now.Sub(heard) - s.patience.extra
	return silence > timeout+s.extra(now) && (now >= s.listenUntil || silence > times.MaxElections*election)
}

// Strain returns by how much this replica's timeouts are longer because the machines are busy, or
// because the group has large work.
func (c *Core) Strain() Duration {
	return c.presence.strain.extra(c.now) + c.presence.strain.patience.extra
}

// missed reports whether a replica that was heard at a time has been silent for too long.
func (c *Core) missed(heard Time, timeout Duration) bool {
	return c.presence.strain.overdue(c.now, heard, timeout, c.cfg.Timing.Election)
}

// Late reports that the owner has not run for a while after [Core.NextDeadline]. It calls Late
// before it steps the messages that have arrived.
func (c *Core) Late(now Time, by Duration) {
	if election := c.cfg.Timing.Election; by > election/4 {
		c.presence.strain.listenUntil = now.Add(election)
	}
}

// heardLeader records that the leader is alive.
func (c *Core) heardLeader() {
	c.presence.strain.heard(c.now, c.detector.heard, c.cfg.Timing.Election)
	c.detector.heardLeader(c.now, &c.cfg)
}

// heardFollower records that a follower is alive. One that has just joined or restarted was not
// late.
func (c *Core) heardFollower(r ReplicaID) {
	if c.followers.known(r) {
		c.presence.strain.heard(c.now, c.followers.heard(r), c.cfg.Timing.Election)
	}
	c.followers.hear(c.now, r)
}

// present reports whether a leader may still count on a follower.
func (c *Core) present(r ReplicaID) bool {
	return !c.missed(c.followers.heard(r), c.cfg.Timing.Election)
}
