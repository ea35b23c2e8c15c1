// Package rtt estimates round-trip times. An [Estimate] is their average, from which timers for
// retransmissions are derived, as in TCP (RFC 6298). An [Unqueued] is their time without queues.
package rtt

import "github.com/anodekv/anode/internal/wire"

// deviations is the number of mean deviations by which a round trip may exceed the average.
const deviations = 4

// Estimate is a moving average of round trips. The zero value has no samples, and expects answers
// at once.
type Estimate struct {
	smoothed, deviation wire.Duration
	sampled             bool
}

// Add adds a sample. The caller must know which copy of a message was answered (Karn's rule).
func (e *Estimate) Add(sample wire.Duration) {
	sample = max(sample, 0)
	if !e.sampled {
		*e = Estimate{smoothed: sample, deviation: sample / 2, sampled: true}
		return
	}
	off := sample - e.smoothed
	e.deviation += (max(off, -off) - e.deviation) / 4
	e.smoothed += off / 8
}

// Smoothed returns the average round trip.
func (e *Estimate) Smoothed() wire.Duration { return e.smoothed }

// Timeout returns how long to wait for an answer: the average round trip and a margin. The margin
// is larger than the given one if round trips vary by more. A far peer pauses as long as a near
// one, so the margin is added to the round trip, as in Linux.
func (e *Estimate) Timeout(margin wire.Duration) wire.Duration {
	return e.smoothed + max(margin, deviations*e.deviation)
}
