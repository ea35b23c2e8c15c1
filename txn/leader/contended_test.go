package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
)

// A frequent key is found among many rare ones, and is forgotten some seconds after its last
// conflict.
func TestContendedKeysAreFound(t *testing.T) {
	l := &Leader{}
	for i := range 1000 {
		l.now = l.now.Add(times.ContendedPeriod / 500)
		l.countConflict([]byte("hot"))
		l.countWait([]byte("warm"))
		l.countWait([]byte("hot"))
		l.countWait(fmt.Append(nil, "rare", i))
	}
	got, counted := l.Contended()
	if counted < times.ContendedPeriod || counted > 2*times.ContendedPeriod {
		t.Errorf("counted for %d ns", counted)
	}
	if len(got) > 2*maxContended || string(got[0].Key) != "hot" || string(got[1].Key) != "warm" || got[0].Count < 1000 || got[0].Count > 2000 {
		t.Errorf("%d keys: %s %d, %s %d", len(got), got[0].Key, got[0].Count, got[1].Key, got[1].Count)
	}
	if l.traffic.Conflicts != 1000 || l.traffic.Waited != 3000 {
		t.Errorf("%+v", l.traffic)
	}
	l.now = l.now.Add(times.ContendedPeriod)
	if got, _ := l.Contended(); len(got) == 0 {
		t.Error("forgotten too early")
	}
	l.now = l.now.Add(times.ContendedPeriod)
	if got, _ := l.Contended(); len(got) != 0 {
		t.Errorf("%d keys are contended after %v s of peace", len(got), 2*times.ContendedPeriod/wire.Second)
	}
}
