package command

import (
	"math"
	"time"
)

// Shards count nanoseconds in 64 bits, which end in April 2262. Redis counts milliseconds. So the
// last 417 days of the shards stand for all later times. At first each nanosecond stands for a
// millisecond, and after 570,000 years for a second.
const (
	// farStart is the first time that is stored in this way, in milliseconds.
	farStart = (math.MaxInt64 - 2*exactTimes) / int64(time.Millisecond)
	// exactTimes is the number of times that keep their milliseconds.
	exactTimes = 1 << 54
	// roundedStart is the second in which these end.
	roundedStart = (farStart + exactTimes) / 1000
)

// storedTime returns the time at which a shard must let a key expire.
func storedTime(at time.Time) time.Time {
	n := at.UnixMilli() - farStart
	switch {
	case n < 0:
		return at
	case n >= exactTimes:
		n = exactTimes + at.Unix() - roundedStart
	}
	return time.UnixMilli(farStart).Add(time.Duration(n))
}

// namedTime is the inverse of storedTime. Other programs store the shards' very last time for all
// later ones. It stands for itself, a time in 2262.
func namedTime(stored time.Time) time.Time {
	switch n := int64(stored.Sub(time.UnixMilli(farStart))); {
	case n < 0, n-exactTimes > math.MaxInt64/1000-roundedStart:
		return stored
	case n < exactTimes:
		return time.UnixMilli(farStart + n)
	default:
		return time.Unix(roundedStart+n-exactTimes, 0)
	}
}
