package fitness

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// A member is degraded if its least delay is beyond the floor plus factor times the others'
	// most.
	factor = 4
	// After a delay has changed, a survey lasts for firstSurvey periods. While the delay stays, as
	// between regions, a short one follows after each surveyEvery periods.
	firstSurvey, surveyEvery = 50, 150
	// provenAfter is for how many periods a leader must be well to show that the load is bearable.
	provenAfter = 2 * window
	// steadyAfter is in how many periods in a row a leader must stall for that to be no chance.
	steadyAfter = 2 * window
)

// judge compares the members, at the leader of one view.
type judge struct {
	reports  [wire.MaxReplicas]Report
	verdicts [wire.MaxReplicas]Verdict
	// recent has the delay of each member at the end of the last periods.
	recent [wire.MaxReplicas]series
	// surveyed has the delays for which the survey began, age periods ago.
	surveyed [wire.MaxReplicas]wire.Duration
	age      int
	// stalled counts the periods in a row in which the leader's stalls alone were much worse than
	// the least delay of each member.
	stalled [wire.MaxReplicas]int
	// well counts the periods in a row in which the leader had no delay but its distance.
	well   int
	proven bool
	// load is a cause that has moved here with the leadership, and would move on with it.
	load    Cause
	clients whereabouts
}

// endPeriod judges all members.
func (j *judge) endPeriod(now wire.Time, m *meter) (f Findings) {
	j.age++
	age := j.age
	j.countStalls(m)
	j.clients.endPeriod()
	for r := range wire.ReplicaID(m.Members) {
		seen := max(j.reports[r].Least, m.links[r].whole.lasting())
		if m.links[r].silent >= window {
			seen, j.reports[r] = 0, Report{}
			f.Unheard |= 1 << r
		}
		if j.recent[r].add(seen); m.links[r].within(m.floor() - j.reports[r].Least) {
			seen = 0
		}
		if seen > m.floor() {
			f.Survey = true
			j.compare(now, m, r)
		} else {
			j.verdicts[r] = Verdict{}
		}
		if was := j.surveyed[r]; max(seen, was) > m.floor()+2*min(seen, was) {
			j.surveyed[r], j.age = seen, 0
		}
		if v := &j.verdicts[r]; v.Cause != None && !v.Link && (v.Cause != Distance || !j.clients.prefer(r)) {
			f.Degraded |= 1 << r
		}
		if j.reports[r].Resigned != None {
			f.Resigned |= 1 << r
		}
	}
	if j.onlyBusy(m) {
		j.age = max(age, firstSurvey)
		clear(j.surveyed[:]) // a delay that outlasts the strain is surveyed at once
	}
	f.Survey = f.Survey && (j.age < firstSurvey || j.age%surveyEvery <= window+2)
	return f
}

func (j *judge) countStalls(m *meter) {
	for r := range m.Members {
		if j.stalled[r]++; !m.muchWorse(m.processor[0], j.reports[r].Least) {
			j.stalled[r] = 0
		}
	}
}

// yardstick returns the delay of another member with which that of r is compared. The factor allows
// for chance, and on a busy machine it would hide a quota of processor time. So a leader whose
// stalls are steady only has to be worse than the other's most.
func (j *judge) yardstick(m *meter, r, other wire.ReplicaID) wire.Duration {
	if r == m.Self && j.stalled[other] >= steadyAfter {
		return j.reports[other].Most / factor
	}
	return j.reports[other].Most
}

// onlyBusy reports whether all links are slow while the leader is too busy to blame them, and no
// member finds a delay of its own. The probes of a long survey would only add to that strain.
func (j *judge) onlyBusy(m *meter) bool {
	for r := range wire.ReplicaID(m.Members) {
		l := &m.links[r]
		if j.reports[r].Least > m.floor() || r != m.Self && (l.trip.lasting() > 0 || l.whole.lasting() <= m.floor()) {
			return false
		}
	}
	return true
}

// compare renews the verdict about a member, if a survey has the figures for that.
func (j *judge) compare(now wire.Time, m *meter, r wire.ReplicaID) {
	others := make([]wire.Duration, 0, wire.MaxReplicas)
	for other := range wire.ReplicaID(m.Members) {
		switch o := &j.reports[other]; {
		case o.Most == 0 && m.links[other].silent == 0 && o.Cause != None:
			return // it will have figures soon
		case o.Most > 0 && other != r:
			others = append(others, j.yardstick(m, r, other))
		}
	}
	own := &j.reports[r]
	if len(others) == 0 || own.Most == 0 {
		return
	}
	slices.Sort(others)
	v := Verdict{Cause: own.Cause, Delay: own.Least, Since: cmp.Or(j.verdicts[r].Since, now)}
	usual := others[len(others)/2]
	if !m.muchWorse(v.Delay, usual) {
		v.Delay, v.Cause = m.partsOf(r).sum()
		v.Link, usual = true, max(own.Most, j.reports[m.Self].Most)
	}
	lasts := slices.Min(j.recent[r][:]) > m.floor()+usual
	if !lasts || !m.muchWorse(v.Delay, usual) {
		v = Verdict{}
	}
	if v.Cause == Processor && j.overloaded(m, r) {
		v = Verdict{}
	}
	j.verdicts[r] = v
}

func (c *Config) muchWorse(least, most wire.Duration) bool { return least > c.floor()+factor*most }

// learnLoad finds out whether the last leadership transfer has helped.
func (j *judge) learnLoad(self wire.ReplicaID, well bool) {
	if j.well++; !well {
		j.well = 0
	}
	cause := j.verdicts[self].Cause
	switch {
	case j.well >= provenAfter:
		j.proven, j.load = true, None
	case !j.proven && cause != None:
		for r := range j.reports {
			if j.reports[r].Resigned == cause && j.verdicts[r].Cause == None {
				j.load = cause
			}
		}
	}
}

// successor returns the best member to replace a degraded leader. One that has resigned comes last,
// and not at all if its cause was the same. Distance alone is a reason only if the clients gain.
func (j *judge) successor(m *meter, inStep func(wire.ReplicaID) bool) (best wire.ReplicaID, ok bool) {
	own := &j.verdicts[m.Self]
	if own.Cause == None || own.Cause == j.load {
		return 0, false
	}
	for r := range wire.ReplicaID(m.Members) {
		o, b := &j.reports[r], &j.reports[best]
		if r == m.Self || o.Most == 0 || !m.muchWorse(own.Delay, j.yardstick(m, m.Self, r)) || o.Resigned == own.Cause || !inStep(r) {
			continue
		}
		if own.Cause == Distance && !j.clients.prefer(r) {
			continue
		}
		if !ok || cmp.Or(cmp.Compare(o.Resigned, b.Resigned), cmp.Compare(o.Most, b.Most)) < 0 {
			best, ok = r, true
		}
	}
	return best, ok
}

// complaints returns the most that one follower has had. A client asks all of them in turn.
func (j *judge) complaints() (most int) {
	for r := range j.reports {
		most = max(most, int(j.reports[r].Complaints))
	}
	return most
}
