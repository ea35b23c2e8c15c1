package fitness

import "github.com/anodekv/anode/internal/wire"

// A member that is far from the others needs long for each commit. But its clients may be beside
// it, and would then go the same way to any other leader, also for each read. So distance counts
// only together with where the clients are. Each request names the members that are nearer to its
// client than the receiver is.

// clientMemory is after how many periods a request has lost most of its weight. That is about a
// minute, so a stray client does not move a leader while the usual ones pause.
const clientMemory = 256

// ClientMark returns the Header.Incarnation of a request whose client is nearer to some members.
// It is never below [wire.FollowsSlots].
func ClientMark(nearer Set) wire.Incarnation { return wire.FollowsSlots | wire.Incarnation(nearer)<<1 }

// whereabouts counts the recent requests at a leader.
type whereabouts struct {
	all float64
	// nearer counts those whose clients are nearer to each member than to the leader.
	nearer [wire.MaxReplicas]float64
}

// Requested records the Header.Incarnation of a client's request, which stands for n requests.
func (m *Member) Requested(mark wire.Incarnation, n uint64) {
	w := &m.judge.clients
	w.all += float64(n)
	if nearer := Set(mark >> 1); nearer != 0 {
		for r := range wire.ReplicaID(m.Members) {
			if nearer.Has(r) {
				w.nearer[r] += float64(n)
			}
		}
	}
}

func (w *whereabouts) endPeriod() {
	w.all -= w.all / clientMemory
	for r := range w.nearer {
		w.nearer[r] -= w.nearer[r] / clientMemory
	}
}

// prefer reports whether most requests would have a shorter way to a member.
func (w *whereabouts) prefer(r wire.ReplicaID) bool { return 2*w.nearer[r] > w.all }

// Far returns the followers that a leader passes over because they are far from the other members,
// and no nearer to most of its clients.
func (m *Member) Far() (far Set) {
	for r := range wire.ReplicaID(m.Members) {
		distant := m.judge.verdicts[r].Cause == Distance || m.judge.reports[r].Resigned == Distance
		if distant && r != m.Self && m.Avoids(r) {
			far |= 1 << r
		}
	}
	return far
}
