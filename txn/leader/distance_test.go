package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/leader/times"
)

const farTrip = 30 * wire.Millisecond

// A client that is a round trip away keeps its turn. One that is gone still loses it.
func TestReservationsLastLongerAtADistance(t *testing.T) {
	o := newTurns(t)
	o.SetRoundTrip(farTrip)
	o.queue(4)
	o.sleep(2 * farTrip)
	o.answered()
	o.update("a")
	o.answered(2)
	o.sleep(4 * farTrip)
	o.answered(3, 4)
}

func TestPreparesWaitLongerAtADistance(t *testing.T) {
	for trip, want := range map[wire.Duration]wire.Duration{wire.Millisecond: times.DefaultLockTimeout, farTrip: 4 * farTrip} {
		o := hold(t, writes("k"))
		o.SetRoundTrip(trip)
		o.send(wire.KindPrepare, prepare(2, writes("k")))
		o.Tick(o.now.Add(want - 1))
		o.takeReady()
		o.wantPending()
		if due, _ := o.NextDeadline(); due != o.now.Add(want) {
			t.Errorf("with a round trip of %d ns it waits for %d, want %d", trip, due.Sub(o.now), want)
		}
	}
}
