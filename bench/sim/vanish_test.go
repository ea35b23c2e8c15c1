package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A thousand clients vanish, each in the middle of a commit. What they held is settled and
// forgotten: no transaction stays prepared, and sessions and records come back to what the living
// need.
func TestSlowAThousandClientsVanish(t *testing.T) {
	const dead = 1000
	seed := int64(9)
	for ; newSimulation(seed).plan().Shards < 2; seed++ {
	}
	s := newCutSimulation(seed, false, Cut{Clients: 6, NoCrowd: true})
	s.mortality, s.undecidable = 0.9, true
	s.startCallers(0)
	died := func() int {
		n := s.c.situations
		return n[diedSending] + n[diedUnanswered] + n[diedCommitting] + n[diedIdle]
	}
	if !s.w.run(wire.Time(600*wire.Second), func() bool { return died() >= dead }) {
		t.Fatalf("only %d clients died: %v", died(), s.w.failed)
	}
	most := s.holding()
	s.mortality = 0
	s.w.run(s.w.now.Add(4*sessionBound), func() bool { return false }) // the living go on
	s.healed, s.stopping = true, true
	if !s.w.run(s.w.now.Add(healing), s.quiet) {
		t.Fatalf("no rest: %s, %v", s.unrest(), s.w.failed)
	}
	left := s.holding()
	t.Logf("%d clients died; at most %+v, then %+v", died(), most, left)
	// A client opens a session anew now and then, and each may have some transactions that are not
	// forgotten yet.
	perShard := 8 * len(s.clients)
	if most.sessions <= perShard {
		t.Errorf("the dead left only %d sessions, and the living may have %d", most.sessions, perShard)
	}
	if left.sessions > perShard || left.records > 40*perShard {
		t.Errorf("%d sessions and %d records are left in one group, of %d clients", left.sessions, left.records, len(s.clients))
	}
	if err := s.judge(); err != nil {
		t.Error(err)
	}
}

// holding is the most that any shard's leader holds.
type holding struct{ sessions, records, prepared int }

func (s *simulation) holding() (most holding) {
	for _, shard := range s.c.shards {
		for _, seat := range shard {
			st := seat.engine.Participant().Stats()
			most.sessions, most.records, most.prepared = max(most.sessions, st.Sessions), max(most.records, st.Records), max(most.prepared, st.Prepared)
		}
	}
	return most
}
