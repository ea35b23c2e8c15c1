package leader

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

const (
	// orphansInterval is how often a leader asks about commits that may be forgotten.
	orphansInterval = wire.Second
	// idleChecks is how many times per SessionTimeout a leader looks for idle sessions.
	idleChecks = 8
	// maxExpired bounds the sessions that expire at the same time, so that they fit the log's
	// queue. The next ones follow after expiryPause.
	maxExpired  = 4096
	expiryPause = wire.Second
)

// cleanup removes what clients that are gone have left: their sessions, and records of commits that
// other participants might ask for.
type cleanup struct {
	lastOrphan txn.ID    // the last commit that was asked about
	orphansAt  wire.Time // when to ask about others
	idle       []twopc.Expire
	sessionsAt wire.Time // when to look for idle sessions
}

func (l *Leader) cleanupTick(now wire.Time) {
	c := &l.recovery.cleanup
	if l.state.HasOrphans() && c.orphansAt <= now {
		c.orphansAt = now.Add(orphansInterval)
		l.inquireOrphans(now)
	}
	if c.sessionsAt <= now {
		c.sessionsAt = now.Add(l.expireSessions())
	}
}

func (l *Leader) cleanupDeadline() wire.Time {
	c := &l.recovery.cleanup
	if l.state.HasOrphans() {
		return min(c.sessionsAt, c.orphansAt)
	}
	return c.sessionsAt
}

// inquireOrphans starts inquiries about commits that may be forgotten, as many as there is room
// for. The next call continues with the following ones.
func (l *Leader) inquireOrphans(now wire.Time) {
	r := &l.recovery
	room := maxInquiries - len(r.inquiries)
	if room <= 0 {
		return
	}
	var ids []txn.ID
	for id := range l.state.Orphans(r.cleanup.lastOrphan) {
		if r.byID[id] == nil && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
		if len(ids) == room {
			break
		}
	}
	for _, id := range ids {
		r.cleanup.lastOrphan = id
		commit, _ := l.state.Find(id)
		l.inquire(now, &inquiry{id: id}, commit.Members)
	}
}

// expireSessions proposes to expire the sessions that were idle for too long at the last call and
// have not been used since. One look is not enough, because the shard's clock can jump. Then it
// looks for the next ones. It returns the time until its next call.
func (l *Leader) expireSessions() wire.Duration {
	c := &l.recovery.cleanup
	for i := range min(len(c.idle), maxExpired) {
		if e := &c.idle[i]; l.state.Idle(e) {
			l.proposeOwn(wire.KindExpire, twopc.ExpireBody.Append(nil, e))
		}
	}
	if len(c.idle) > maxExpired {
		c.idle = c.idle[maxExpired:]
		return expiryPause
	}
	c.idle = l.state.IdleSessions(txn.Timestamp(l.cfg.SessionTimeout), c.idle[:0])
	slices.SortFunc(c.idle, func(a, b twopc.Expire) int {
		return cmp.Or(cmp.Compare(a.Used, b.Used), cmp.Compare(a.Client, b.Client))
	})
	return l.cfg.SessionTimeout / idleChecks
}
