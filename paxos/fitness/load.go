package fitness

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// Millicores is processor time in thousandths of a core.
type Millicores int

// Load describes the node of a member. It is zero if that is not known.
type Load struct {
	// Cores is what the node may use, and Used what it uses. Spare is what it could still get,
	// which other processes of its machine can lower.
	Cores, Used, Spare Millicores
	// Leads is the number of shards that it leads, and Leading the time that its loops give them.
	Leads   int
	Leading Millicores
}

// Saturated reports whether the node uses nearly all that it may.
func (l Load) Saturated() bool { return l.Cores > 0 && 5*l.Used >= 4*l.Cores }

// Similar reports whether a node with some processor time has more than half of another's. Such a
// node may get shards from the other one, and is not degraded by them.
func Similar(own, other Millicores) bool { return 2*own > other }

func (l *Load) fields(c codec.Coder) []byte {
	c.Struct(5)
	codec.Int(&c, &l.Cores)
	codec.Int(&c, &l.Used)
	codec.Int(&c, &l.Spare)
	codec.Int(&c, &l.Leads)
	codec.Int(&c, &l.Leading)
	return c.End()
}

// SetLoad sets the load of this member's node.
func (m *Member) SetLoad(l Load) { m.load = l }

// LoadOf returns what a leader knows about the node of a member.
func (m *Member) LoadOf(r wire.ReplicaID) Load { return m.judge.reports[r].Load }

// LinkFull reports whether this leader has a delay in the network that has come with the
// leadership. Its own traffic fills its link then.
func (m *Member) LinkFull() bool {
	cause := m.judge.verdicts[m.Self].Cause
	return m.Leads && cause == m.judge.load && (cause == Latency || cause == Loss)
}

// overloaded reports whether a member stalls because of its load: its node uses nearly all that it
// may, and no other node may use twice as much. Any member would stall in its place. So it is not
// degraded, and its node spreads the leadership one shard at a time.
func (j *judge) overloaded(m *meter, r wire.ReplicaID) bool {
	own := j.reports[r].Load
	if !own.Saturated() {
		return false
	}
	for other := range m.Members {
		if cores := j.reports[other].Load.Cores; cores == 0 || !Similar(own.Cores, cores) {
			return false
		}
	}
	return true
}
