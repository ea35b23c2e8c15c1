package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	replicated "github.com/anodekv/anode/txn/participant"
)

// situations counts what has happened in some banks.
type situations struct {
	replicated.Counts
	lookedUp [3]int // outcomes of abandoned transactions: committed, aborted, forgotten
	longest  wire.Duration
}

func (s *situations) add(b *bank) {
	for _, p := range b.shards {
		st := p.Stats()
		s.SettledCommits += st.SettledCommits
		s.SettledAborts += st.SettledAborts
		s.RefusedLate += st.RefusedLate
		s.Forgotten += st.Forgotten
		s.Expired += st.Expired
		s.longest = max(s.longest, st.LongestPrepared)
	}
	for i, n := range b.lookedUp {
		s.lookedUp[i] += n
	}
}

// The bank must reach every situation that it is meant to test.
func TestTheBankMeetsEverySituation(t *testing.T) {
	var s situations
	for seed := range uint64(40) {
		b := newBank(t, seed, 5+seed%20, 3)
		b.run()
		s.add(b)
	}
	t.Logf("%+v", s)
	for what, n := range map[string]uint64{
		"commits by inquiry": s.SettledCommits, "aborts by inquiry": s.SettledAborts,
		"prepares after a refusal": s.RefusedLate, "commits forgotten by agreement": s.Forgotten,
		"sessions expired":  s.Expired,
		"abandoned commits": uint64(s.lookedUp[0]), "abandoned aborts": uint64(s.lookedUp[1]),
	} {
		if n == 0 {
			t.Errorf("no %s", what)
		}
	}
}
