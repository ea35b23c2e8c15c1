package short

import (
	"github.com/anodekv/anode/internal/txn/client/times"
	"github.com/anodekv/anode/paxos/wire"
)

// windowCalls is how many calls a window of a [Distance] has at least, so that a client with few
// calls can show steady times, too.
const windowCalls = 4 * steadyCalls

// Distance is how long calls take that wait in no queue. A faster call lowers it at once. It rises
// when most calls of a window were about as fast as its fastest one, because leaders move and
// routes change. A few would prove nothing: calls that share a packet have the same time.
type Distance struct {
	known  fastest
	window fastest
	calls  int // in the window
	endsAt wire.Time
}

// add records a call. The short way saves some of its time.
func (d *Distance) add(now wire.Time, took, saves wire.Duration) {
	if d.calls == 0 {
		d.endsAt = now.Add(tripWindow)
	}
	d.calls++
	d.known.add(took, saves)
	d.window.add(took, saves)
	if now < d.endsAt || d.calls < windowCalls {
		return
	}
	if 2*d.window.alike > d.calls {
		d.known = d.window
	}
	d.window, d.calls = fastest{}, 0
}

// The time of the fastest call counts as distance when the calls that were about as fast outnumber
// the slower ones by steadyCalls. A new client of a full cluster has seen nothing but queues, whose
// times vary.
const steadyCalls = 4

// fastest is the shortest of some calls.
type fastest struct {
	took  wire.Duration // or 0
	alike int           // how many were about as fast
	// lead is by how many those outnumber the slower ones. It stays at steadyCalls until a call is
	// clearly faster.
	lead int
}

// add records a call. The short way saves some of its time.
func (f *fastest) add(took, saves wire.Duration) {
	switch {
	case f.took == 0, f.took > aboutAsFast(took, saves):
		*f = fastest{took: took, alike: 1, lead: 1}
	case took <= aboutAsFast(f.took, saves):
		f.took = min(f.took, took)
		f.alike++
		f.lead = min(f.lead+1, steadyCalls)
	case f.lead < steadyCalls:
		f.lead = max(f.lead-1, 0)
	}
}

// isFar reports whether calls take long without any queue.
func (f *fastest) isFar() bool { return f.lead == steadyCalls && f.took >= times.FarTrip }

// aboutAsFast returns how long a call may take, on either way, that waits no more than another one.
func aboutAsFast(other, saves wire.Duration) wire.Duration {
	return other + other/farTrips + 2*saves
}
