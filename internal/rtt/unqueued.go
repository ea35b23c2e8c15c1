package rtt

import "github.com/anodekv/anode/internal/wire"

const (
	// Window is for how long an [Unqueued] remembers a sample at least.
	Window = 2 * wire.Second
	// SteadyCalls is by how many the calls that were about as fast as the fastest one must
	// outnumber the slower ones, for its time to be steady. The times of queues vary.
	SteadyCalls = 4
	// windowCalls is how many calls a window has at least, so that a client with few calls can show
	// steady times, too.
	windowCalls = 4 * SteadyCalls
	// Shares is the divisor of a time below which a difference does not matter.
	Shares = 11
)

// Unqueued estimates how long something takes that waits in no queue. It is the shortest recent
// sample, like the min_rtt of BBR. A faster sample lowers it at once. It rises at the end of a
// window, to the fastest sample in that, because leaders move and routes change. Without samples
// it stays. The zero value has none.
type Unqueued struct {
	known, window fastest
	calls         int // in the window, from AddCall
	endsAt        wire.Time
}

// Time returns the estimate, or 0 without a sample.
func (u *Unqueued) Time() wire.Duration { return u.known.took }

// Outdated reports whether the window has ended, so that the estimate needs a new sample.
func (u *Unqueued) Outdated(now wire.Time) bool { return now >= u.endsAt }

// Add adds a sample.
func (u *Unqueued) Add(now wire.Time, took wire.Duration) {
	if u.Outdated(now) {
		u.endWindow(now, true)
	}
	u.Lower(took)
}

// Lower adds a sample that ends no window. It is for one that is known to wait in a steady queue.
func (u *Unqueued) Lower(took wire.Duration) {
	u.known.lower(took)
	u.window.lower(took)
}

// AddCall is Add for samples of which all may wait in queues for a long time. A window then counts
// only if most of its calls were about as fast as its fastest one, see [AboutAsFast]. A few would
// prove nothing: calls that share a packet have the same time.
func (u *Unqueued) AddCall(now wire.Time, took, slack wire.Duration) {
	if u.Outdated(now) && (u.calls == 0 || u.calls >= windowCalls) {
		u.endWindow(now, 2*u.window.alike > u.calls)
	}
	u.calls++
	u.known.add(took, slack)
	u.window.add(took, slack)
}

// Steady reports whether [Unqueued.AddCall] has seen the time often enough to rule out a queue.
func (u *Unqueued) Steady() bool { return u.known.lead == SteadyCalls }

func (u *Unqueued) endWindow(now wire.Time, counts bool) {
	if counts && u.window.alike > 0 {
		u.known = u.window
	}
	u.window, u.calls, u.endsAt = fastest{}, 0, now.Add(Window)
}

// AboutAsFast returns how long a call may take that waits no more than another one. slack is a
// difference that has another cause than queues.
func AboutAsFast(other, slack wire.Duration) wire.Duration { return other + other/Shares + slack }

// fastest is the shortest of some samples.
type fastest struct {
	took  wire.Duration
	alike int // how many were about as fast, or 0 without a sample
	// lead is by how many those outnumber the slower ones. It stays at SteadyCalls until a call is
	// clearly faster.
	lead int
}

func (f *fastest) lower(took wire.Duration) {
	if f.alike == 0 || took < f.took {
		*f = fastest{took: took, alike: 1}
	}
}

func (f *fastest) add(took, slack wire.Duration) {
	switch {
	case f.alike == 0, took < f.took && f.took > AboutAsFast(took, slack):
		*f = fastest{took: took, alike: 1, lead: 1}
	case took <= AboutAsFast(f.took, slack):
		f.took = min(f.took, took)
		f.alike++
		f.lead = min(f.lead+1, SteadyCalls)
	case f.lead < SteadyCalls:
		f.lead = max(f.lead-1, 0)
	}
}
