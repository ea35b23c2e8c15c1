package recovery

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// IdleChecks is how many times per SessionTimeout a leader looks for idle sessions.
	IdleChecks = 8
	// MaxExpired bounds the sessions that expire at the same time, so that they fit the log's
	// queue.
	MaxExpired = 4096
	// sessionStep is the number of sessions that one tick looks at.
	sessionStep = 1024
)

// cleanup removes what clients that are gone have left: their sessions, and records of commits that
// other participants might ask for.
type cleanup struct {
	lastOrphan txn.ID    // the last commit that was asked about
	orphansAt  wire.Time // when to ask about others
	idle       []twopc.Expire
	search     participant.IdleSearch
	sessionsAt wire.Time // when to look for idle sessions
}

func (r *Recovery) cleanupTick(now wire.Time) {
	c := &r.cleanup
	if r.shard.State.HasOrphans() && c.orphansAt <= now {
		c.orphansAt = now.Add(times.OrphansInterval)
		r.inquireOrphans(now)
	}
	if c.sessionsAt <= now {
		c.sessionsAt = now.Add(r.expireSessions())
	}
}

func (r *Recovery) cleanupDeadline() wire.Time {
	c := &r.cleanup
	if r.shard.State.HasOrphans() {
		return min(c.sessionsAt, c.orphansAt)
	}
	return c.sessionsAt
}

// inquireOrphans starts inquiries about commits that may be forgotten, as many as there is room
// for. The next call continues with the following ones.
func (r *Recovery) inquireOrphans(now wire.Time) {
	room := MaxInquiries - len(r.inquiries)
	if room <= 0 {
		return
	}
	var ids []txn.ID
	for id := range r.shard.State.Orphans(r.cleanup.lastOrphan) {
		if r.byID[id] == nil && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
		if len(ids) == room {
			break
		}
	}
	for _, id := range ids {
		r.cleanup.lastOrphan = id
		commit, _ := r.shard.State.Find(id)
		r.inquire(now, &inquiry{id: id}, commit.Members)
	}
}

// expireSessions proposes to expire the sessions that were idle for too long at the last call and
// have not been used since. One look is not enough, because the shard's clock can jump. Then it
// looks for the next ones. It returns the time until its next call.
func (r *Recovery) expireSessions() wire.Duration {
	c := &r.cleanup
	if c.search.UnderWay() {
		return r.findIdleSessions()
	}
	for i := range min(len(c.idle), MaxExpired) {
		if e := &c.idle[i]; r.shard.State.Idle(e) {
			r.duties.Propose(wire.KindExpire, twopc.ExpireBody.Append(nil, e))
		}
	}
	if len(c.idle) > MaxExpired {
		c.idle = c.idle[MaxExpired:]
		return times.ExpiryPause
	}
	c.idle = c.idle[:0]
	return r.findIdleSessions()
}

// findIdleSessions looks at some more sessions, and returns the time until the next call of
// expireSessions.
func (r *Recovery) findIdleSessions() wire.Duration {
	c := &r.cleanup
	c.idle = c.search.Next(r.shard.State, sessionStep, txn.Timestamp(r.cfg.SessionTimeout), c.idle)
	if c.search.UnderWay() {
		return 0
	}
	return r.cfg.SessionTimeout / IdleChecks
}
