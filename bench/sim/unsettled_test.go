package sim

import (
	"testing"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A loss excuses the holder of a lock, even if its client has died without the outcome. It excuses
// no other writer of the same keys.
func TestALossExcusesOnlyTheHoldersOfLocks(t *testing.T) {
	l := Mode{Loss: true}.newLoss(1)
	l.mortality = 0.5
	l.startLoad()
	for end := l.w.now.Add(healing); l.w.now < end && l.w.failed == nil; {
		l.w.run(l.w.now.Add(20*wire.Millisecond), func() bool { return false })
		unsettled := l.findUnsettled()
		for i, holder := range l.history {
			if !unsettled[i] || holder.Outcome != check.Unknown {
				continue
			}
			other := len(l.history)
			later := *l.attempts[i]
			later.ids = []txn.ID{{Client: later.ids[0].Client + 1}}
			l.attempts[other] = &later
			if l.findUnsettled()[other] {
				t.Error("a later writer is excused that holds no lock")
			}
			return
		}
	}
	t.Errorf("no holder with an unknown outcome is excused (%v)", l.w.failed)
}
