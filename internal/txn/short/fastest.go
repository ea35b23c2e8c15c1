package short

import "github.com/anodekv/anode/paxos/wire"

// The time of the fastest call counts as distance when the calls that were about as fast outnumber
// the slower ones by steadyCalls. A new client of a full cluster has seen nothing but queues, whose
// times vary.
const steadyCalls = 4

// fastest is the shortest of all calls.
type fastest struct {
	took wire.Duration // or 0
	// alike counts the calls that were about as fast, less the slower ones. It stays at
	// steadyCalls until one is clearly faster.
	alike int
}

// add records a call. The short way saves some of its time.
func (f *fastest) add(took, saves wire.Duration) {
	switch {
	case f.took == 0, f.took > aboutAsFast(took, saves):
		*f = fastest{took: took, alike: 1}
	case took <= aboutAsFast(f.took, saves):
		f.took = min(f.took, took)
		f.alike = min(f.alike+1, steadyCalls)
	case f.alike < steadyCalls:
		f.alike = max(f.alike-1, 0)
	}
}

// isFar reports whether calls take long without any queue.
func (f *fastest) isFar() bool { return f.alike == steadyCalls && f.took >= farTrip }

// aboutAsFast returns how long a call may take, on either way, that waits no more than another one.
func aboutAsFast(other, saves wire.Duration) wire.Duration {
	return other + other/farTrips + 2*saves
}
