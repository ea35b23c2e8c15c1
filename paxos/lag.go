package paxos

// lag finds out whether a replica is in step with its group: it holds what the group had chosen a
// moment ago. A replica that is not in step does not help if another one fails.
//
// Under load every follower lacks the newest entries. So the replica remembers one op that it
// lacks, and when it learned that this op was chosen. Once it holds the op, it has everything that
// was chosen at that time.
type lag struct {
	// inStep is false until a leader has said what is chosen.
	inStep bool
	// heldAt is the latest time whose chosen entries the replica holds, or 0.
	heldAt Time
	// mark was chosen at markAt, which is 0 if the replica lacks nothing.
	mark   Op
	markAt Time
	// heardAt is the time of the last heartbeat. Those before doubtUntil may be old.
	heardAt, doubtUntil Time
	// ahead is by how much the wall clock in the last fresh heartbeat was ahead of the own time.
	ahead Duration
}

// doubtFactor is for how many bounds heartbeats may be old after a silence. Later, a wall clock
// that is behind is taken for wrong.
const doubtFactor = 10

// fresh takes the wall clock of a heartbeat, and reports whether that tells the present. After a
// pause of the process, the first ones in its socket are as old as the pause.
func (l *lag) fresh(now Time, wall int64, bound Duration) bool {
	if l.heardAt != 0 && now.Sub(l.heardAt) > bound {
		l.doubtUntil, l.markAt = now.Add(doubtFactor*bound), 0
	}
	l.heardAt = now
	ahead := Time(wall).Sub(now)
	if now < l.doubtUntil && l.ahead-ahead > bound {
		return false
	}
	l.ahead = ahead
	return true
}

// behind reports whether the replica is not known to be in step. Old entries from the socket can
// show it a leader before any heartbeat does.
func (p *presence) behind(now Time, t *Timing) bool {
	return !p.lag.inStep || now.Sub(p.lag.heardAt) > p.bound(t)
}

// observeLag takes the chosen op of a heartbeat, an own one or the leader's.
func (p *presence) observeLag(now Time, wall int64, chosen, held Op, acknowledges bool, t *Timing) {
	fresh := p.lag.fresh(now, wall, p.bound(t))
	p.lag.observe(now, chosen, held, acknowledges && fresh, p.bound(t))
}

// observe takes the chosen op of the group, and the last op that the replica holds. acknowledges is
// false while the replica waits for its disk before it counts further entries.
func (l *lag) observe(now Time, chosen, held Op, acknowledges bool, bound Duration) {
	switch {
	case !acknowledges:
	case held >= chosen:
		l.heldAt, l.markAt = now, 0
	case l.markAt == 0 || held >= l.mark:
		l.heldAt, l.mark, l.markAt = max(l.heldAt, l.markAt), chosen, now
	}
	l.inStep = l.heldAt != 0 && now.Sub(l.heldAt) <= bound
}

// CopyProgress describes the copy of a log or a snapshot that a replica receives.
type CopyProgress struct {
	// Active: a part of it has arrived lately.
	Active bool
	// Bytes of a snapshot of about Size have arrived since Began. All are 0 without a snapshot, and
	// Size is 0 if the source does not tell it.
	Bytes, Size int64
	Began       Time
}

// progress describes the copy. It is active if a part has arrived within a bound.
func (r *receiver) progress(now Time, bound Duration) CopyProgress {
	if !r.active() {
		return CopyProgress{}
	}
	s := &r.snapshot
	return CopyProgress{Active: r.arrivedAt != 0 && now.Sub(r.arrivedAt) <= bound, Bytes: int64(s.offset), Size: s.size, Began: s.began}
}
