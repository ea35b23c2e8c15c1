package fitness

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

const (
	// A window has so many periods. The worst ones may be chance, or a fault that has passed.
	window, worst = 6, 2
	// A member is busy if its own work makes it late for more than 1/busyDivisor of a period.
	busyDivisor = 10
)

// series has one part of a delay for each period of the window, the newest first.
type series [window]wire.Duration

func (s *series) add(d wire.Duration) {
	copy(s[1:], s[:])
	s[0] = d
}

func mean(s []wire.Duration) (sum wire.Duration) {
	for _, d := range s {
		sum += d
	}
	return sum / wire.Duration(len(s))
}

// lasting returns the mean without the worst periods.
func (s series) lasting() wire.Duration {
	slices.Sort(s[:])
	return mean(s[:window-worst])
}

// link measures the way to another member and back.
type link struct {
	answered uint64 // the highest probe
	silent   int    // periods in a row without an answer
	// These describe the present period.
	answers, lost wire.Duration
	sum, shortest wire.Duration
	// trip has the shortest round trips, which contain no queues, and loss the cost of lost probes.
	// whole has both with the queues, and also those of busy periods.
	trip, loss, whole series
	// latest is the last value of trip that was measured. It is for the present and not for a
	// judgement: while it is too low, clients take their distance for a queue.
	latest wire.Duration
}

func (l *link) least() wire.Duration { return l.trip.lasting() + l.loss.lasting() }

// within reports whether the link was measured, and has at most some delay but for queues. No
// survey could then find a fault in it. Busy periods count as zeros in its least delay.
func (l *link) within(delay wire.Duration) bool {
	measured := wire.Duration(-worst)
	for _, trip := range l.trip {
		measured += min(trip, 1)
	}
	return measured > 0 && l.least()*(window-worst) <= delay*measured
}

// endPeriod counts an election timeout for each lost probe, about what a loss costs a client.
// queued is the part of each round trip that was spent in loops.
func (l *link) endPeriod(election, queued wire.Duration, busy bool) {
	average, loss := wire.Duration(0), election
	if l.silent++; l.answers > 0 {
		l.silent, average, loss = 0, max(1, l.sum/l.answers-queued), election*l.lost/(l.lost+l.answers)
		l.shortest = max(1, l.shortest-queued)
	}
	l.whole.add(average + loss)
	if busy { // answers have waited in this member's socket, or have found it full
		l.shortest, loss = 0, 0
	}
	l.latest = cmp.Or(l.shortest, l.latest)
	l.trip.add(l.shortest)
	l.loss.add(loss)
	l.answers, l.lost, l.sum, l.shortest = 0, 0, 0, 0
}

// meter measures the delay of this member, in one view.
type meter struct {
	Config
	began wire.Time // of the period
	// probe is the number of the last one, and sent has the times of the last ones.
	probe uint64
	sent  [64]wire.Time
	// probed counts the periods in a row with probes.
	probed int
	links  [wire.MaxReplicas]link
	// nearest has the shortest round trip to each member, in any view.
	nearest [wire.MaxReplicas]wire.Duration

	// These describe the present period. stalls sums up what requests would have waited, if one had
	// come in each nanosecond.
	stalls                  float64
	worked, stood, diskLate wire.Duration
	queued                  wire.Duration // see Queued
	busyUntil               wire.Time

	// pausedUntil is until when a pause for the disk counts as recent.
	pausedUntil wire.Time

	processor, disk, clients series
}

func (c *Config) period() wire.Duration {
	return max(times.PeriodElections*c.Election, times.PeriodHeartbeats*c.Heartbeat)
}

func (c *Config) floor() wire.Duration { return c.Election / times.FloorDivisor }

// Sent records a probe to all other members. Each has the next number.
func (m *meter) Sent(now wire.Time, probe uint64) {
	m.probe, m.sent[probe%uint64(len(m.sent))] = probe, now
}

// Queued records for how long the frames of a step have waited for the end of their iteration. A
// probe among them waits about as long again in the loops of the other members. That is no delay of
// the link. Only the shortest wait of a period counts, because a long one may be a stall.
func (m *meter) Queued(step wire.Time, waited wire.Duration) {
	if m.sent[m.probe%uint64(len(m.sent))] == step {
		m.queued = min(cmp.Or(m.queued, waited), waited)
	}
}

// Answered records the answer to a probe. Earlier probes without an answer count as lost.
func (m *meter) Answered(now wire.Time, from wire.ReplicaID, probe uint64) {
	l := &m.links[from]
	if probe <= l.answered || probe > m.probe {
		return
	}
	if l.answered == 0 || l.silent >= window { // an absence says nothing about the link
		*l = link{answered: probe - 1}
	}
	took := m.period()
	if m.probe-probe < uint64(len(m.sent)) {
		took = max(1, now.Sub(m.sent[probe%uint64(len(m.sent))]))
	}
	l.lost += wire.Duration(probe - l.answered - 1)
	l.answered, l.answers, l.sum = probe, l.answers+1, l.sum+took
	l.shortest, m.nearest[from] = min(cmp.Or(l.shortest, took), took), min(cmp.Or(m.nearest[from], took), took)
}

// Late records that this member has missed a deadline, and how much processor time its process has
// used meanwhile. With half of a processor it was at work. Otherwise it has stood still, since up
// to a heartbeat interval before the deadline.
func (m *meter) Late(by, used wire.Duration) {
	stalled := max(0, by-2*used)
	m.worked += min(by, used)
	m.stood += stalled
	m.stalls += float64(stalled) * float64(stalled+m.Heartbeat)
}

// Busy records that this member has more work than time.
func (m *meter) Busy(now wire.Time) { m.busyUntil = now.Add(m.period()) }

// endPeriod returns the delay. Its network part is that of the link which completes a majority.
func (m *meter) endPeriod(now wire.Time, probes, unreached bool) (r Report, distance wire.Duration) {
	length := now.Sub(m.began)
	busy := m.began < m.busyUntil || m.worked > length/busyDivisor
	m.processor.add(wire.Duration(m.stalls / float64(length)))
	if m.stood > length/3 { // a process that does not run does not write, either
		m.diskLate = 0
	}
	m.disk.add(wire.Duration(float64(m.Election) * float64(m.diskLate) / float64(length)))
	if m.clients.add(0); unreached && !busy {
		m.clients[0] = m.Election
	}
	m.began, m.stalls, m.worked, m.stood, m.diskLate = now, 0, 0, 0, 0
	if m.probed++; !probes {
		m.probed = 0
		clear(m.links[:])
	}
	for other := range wire.ReplicaID(m.Members) {
		if probes && other != m.Self {
			m.links[other].endPeriod(m.Election, 2*m.queued, busy)
		}
	}
	m.queued = 0
	to := m.completing((*link).least)
	parts := m.partsOf(to)
	parts[Processor], parts[Clients] = m.processor.lasting(), m.clients.lasting()
	// A disk that does not stop a leader must not hide a fault that does.
	if rest, _ := parts.sum(); !m.Leads || now < m.pausedUntil || rest <= m.floor()+2*parts[Distance] {
		parts[Disk] = m.disk.lasting()
	}
	r.Least, r.Cause = parts.sum()
	if m.probed >= window {
		whole := func(l *link) wire.Duration { return mean(l.whole[:]) }
		r.Most = max(1, whole(&m.links[m.completing(whole)])+mean(m.processor[:])+mean(m.disk[:]))
	}
	return r, parts[Distance]
}

// Trip returns the shortest round trip of a leader to a majority in the last period in which it was
// not busy, or 0 if it knows none.
func (m *meter) Trip() wire.Duration {
	if m.Members < 2 {
		return 0
	}
	var trips [wire.MaxReplicas]wire.Duration
	for r := range m.Members {
		trips[r] = cmp.Or(m.links[r].latest, m.nearest[r])
	}
	trips[m.Self] = 0
	slices.Sort(trips[:m.Members])
	return trips[wire.MaxFailures(m.Members)]
}

// completing returns the member with the worst of the f best links.
func (m *meter) completing(delay func(*link) wire.Duration) wire.ReplicaID {
	others := make([]wire.ReplicaID, 0, wire.MaxReplicas)
	for r := range wire.ReplicaID(m.Members) {
		if r != m.Self {
			others = append(others, r)
		}
	}
	slices.SortFunc(others, func(a, b wire.ReplicaID) int { return cmp.Compare(delay(&m.links[a]), delay(&m.links[b])) })
	return others[wire.MaxFailures(m.Members)-1]
}

// parts is a delay by its causes.
type parts [causes]wire.Duration

// partsOf returns the least delay of the link to a member.
func (m *meter) partsOf(r wire.ReplicaID) parts {
	trip := m.links[r].trip.lasting()
	distance := min(trip, m.nearest[r])
	return parts{Distance: distance, Latency: trip - distance, Loss: m.links[r].loss.lasting()}
}

func (p parts) sum() (sum wire.Duration, largest Cause) {
	for c, d := range p {
		if sum += d; d > p[largest] {
			largest = Cause(c)
		}
	}
	return sum, largest
}
