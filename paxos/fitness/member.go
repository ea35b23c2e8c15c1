package fitness

import "github.com/anodekv/anode/internal/wire"

const (
	// A member that transfers the leadership is passed over for so many periods, a minute by
	// default. That doubles when it happens again, up to maxDoublings times.
	passOver, maxDoublings = 300, 5
	// reportAfter is for how many periods a member is degraded before an operator is told.
	reportAfter = 2 * window
	// maxClients bounds the clients that are counted in one period.
	maxClients = 4096
)

// Config describes a member in one view.
type Config struct {
	Self                wire.ReplicaID
	Members             int
	Leads               bool
	Heartbeat, Election wire.Duration
}

// Member has what one replica knows about the fitness of its group.
type Member struct {
	meter
	judge    judge
	own      Report
	findings Findings
	// unheard counts the periods in a row in which new findings call this member unheard. Old ones
	// only show that the leader stands still. learned: some have come in this period.
	unheard int
	learned bool
	// callers are the clients of this period: at a follower those that complain, and at a leader
	// the others, while there are complaints.
	callers  map[wire.Addr]struct{}
	counting bool
	// awaited is the last op of the log when the period began.
	awaited wire.Op
	// unsynced is an op that the disk has lacked since unsyncedAt.
	unsynced             wire.Op
	unsyncedAt, tickedAt wire.Time
	resignation          resignation
	load                 Load // of its node
}

// resignation is the last leadership transfer of this member. A follower has less work and no
// clients, so it can seem well while the fault lasts.
type resignation struct {
	cause     Cause
	until     wire.Time
	doublings int
}

// Enter begins a view.
func (m *Member) Enter(now wire.Time, cfg Config) {
	*m = Member{meter: meter{Config: cfg, began: now, nearest: m.nearest}, tickedAt: now, resignation: m.resignation, load: m.load}
}

// Inherit keeps the resignation and the load of the same replica among other members.
func (m *Member) Inherit(before *Member) { m.resignation, m.load = before.resignation, before.load }

// Log is the state of a member's log.
type Log struct {
	// Last is its last op, and Durable the last one that the member may acknowledge.
	Last, Durable, Chosen wire.Op
	// Lags means that the disk is behind by more than the loss window.
	Lags bool
}

// Tick handles the passing of time in a view.
func (m *Member) Tick(now wire.Time, log Log) {
	if log.Durable >= m.unsynced {
		m.unsynced, m.unsyncedAt = log.Last, now
	}
	if log.Lags || now.Sub(m.unsyncedAt) > m.Election {
		m.diskLate += now.Sub(m.tickedAt)
	}
	if m.tickedAt = now; m.Members < 2 || now.Sub(m.began) < m.period() {
		return
	}
	// A log that stands still leaves clients without answers, whoever they reach.
	unreached := m.counting && m.judge.complaints() > len(m.callers) && log.Chosen >= m.awaited
	m.awaited = log.Last
	var distance wire.Duration
	m.own, distance = m.endPeriod(now, m.Leads || m.findings.Survey, unreached)
	if m.Leads {
		m.own.Load = m.load
		m.judge.reports[m.Self] = m.own
		m.findings = m.judge.endPeriod(now, &m.meter)
		m.judge.learnLoad(m.Self, m.own.Least <= m.floor()+2*distance)
	} else {
		m.own.Complaints = uint16(len(m.callers))
	}
	if m.unheard++; !m.learned || !m.findings.Unheard.Has(m.Self) {
		m.unheard = 0
	}
	m.callers, m.counting, m.learned = nil, m.judge.complaints() > 0, false
}

// Paused records that this member stands still until its disk has made room.
func (m *Member) Paused(now wire.Time) { m.pausedUntil = now.Add(m.period()) }

// Called records a request of a client, with its Header.View. A leader that hears a client may
// still not reach it, so one that misses an answer does not count as served.
func (m *Member) Called(from wire.Addr, says wire.View) {
	if m.Leads && says != 0 {
		delete(m.callers, from)
		return
	}
	complains := says == wire.LeaderSilent
	if complains == m.Leads || m.Leads && !m.counting || len(m.callers) >= maxClients {
		return
	}
	if m.callers == nil {
		m.callers = map[wire.Addr]struct{}{}
	}
	m.callers[from] = struct{}{}
}

// NextProbe returns the number and the time of a follower's next probe, if there is a survey.
func (m *Member) NextProbe() (probe uint64, at wire.Time, ok bool) {
	if m.Leads || !m.findings.Survey {
		return 0, 0, false
	}
	last := m.sent[m.probe%uint64(len(m.sent))]
	return m.probe + 1, max(m.began, last-last%wire.Time(m.Heartbeat)+wire.Time(m.Heartbeat)), true
}

// Report returns what a follower tells its leader.
func (m *Member) Report(now wire.Time) Report {
	r := m.own
	r.Load = m.load
	if now < m.resignation.until {
		r.Resigned = m.resignation.cause
	}
	return r
}

// Reported gives a leader the report of a follower.
func (m *Member) Reported(from wire.ReplicaID, r Report) {
	m.judge.reports[from] = r
	m.findings.Unheard &^= 1 << from
	if r.Resigned != None {
		m.findings.Resigned |= 1 << from
	}
}

// Findings returns those of the leader.
func (m *Member) Findings() Findings { return m.findings }

// Learn gives a follower the findings of its leader. If the fault for which it has resigned still
// shows, so will its end. The resignation then only has to outlast a change of leader.
func (m *Member) Learn(now wire.Time, f Findings) {
	if r := &m.resignation; f.Degraded.Has(m.Self) && now < r.until && m.own.Cause == r.cause {
		r.until, r.doublings = now.Add(reportAfter*m.period()), 0
	}
	m.findings, m.learned = f, true
}

// Unheard reports whether the answers of this follower do not reach its leader. After an absence
// the leader says so, too, but not for long.
func (m *Member) Unheard() bool { return m.unheard >= window }

// Avoids reports whether a member should not become the leader.
func (m *Member) Avoids(r wire.ReplicaID) bool {
	return (m.findings.Degraded | m.findings.Resigned).Has(r)
}

// Ails reports whether this member leads, and has found a fault of its own. Whether it has a
// successor can then change with each request of a client.
func (m *Member) Ails() bool { return m.Leads && m.judge.verdicts[m.Self].Cause != None }

// Successor returns the member to which this leader should transfer the leadership. The other disks
// stand in for a slow one, so that is a reason only if it stops the leader.
func (m *Member) Successor(now wire.Time, inStep func(wire.ReplicaID) bool) (wire.ReplicaID, bool) {
	if m.judge.verdicts[m.Self].Cause == Disk && now >= m.pausedUntil {
		return 0, false
	}
	return m.judge.successor(&m.meter, inStep)
}

// Resign records that this leader transfers the leadership to its successor.
func (m *Member) Resign(now wire.Time) {
	r := &m.resignation
	if now.Sub(r.until) > passOver<<maxDoublings*m.period() {
		r.doublings = 0
	}
	*r = resignation{m.judge.verdicts[m.Self].Cause, now.Add(passOver * m.period() << r.doublings), min(r.doublings+1, maxDoublings)}
}

// Verdict returns what a leader should tell an operator about a member.
func (m *Member) Verdict(now wire.Time, r wire.ReplicaID) Verdict {
	v, resigned := m.judge.verdicts[r], m.judge.reports[r].Resigned
	if v.Cause == None || resigned == None && now.Sub(v.Since) < reportAfter*m.period() {
		v = Verdict{Cause: resigned}
	}
	if v.Cause == Distance || v.Cause == m.judge.load {
		return Verdict{}
	}
	return v
}
