package main

import (
	"fmt"
	"io"
	"slices"
	"time"
)

// keepTolerance is by how much clocks may differ before a backup says that it keeps more.
const keepTolerance = time.Minute

// keepClock tells the time from which --keep counts back. A clock that is ahead must not make
// everything look old, so the earliest of three counts: that of this host, that of the shards, and
// one that no step moves.
type keepClock struct {
	// began is the start of the command by the third clock. That is set by the later of the first
	// readings of the others, so that one that was behind does not count for ever.
	began       time.Time
	set, warned bool
}

// now returns the time. shards is zero if they do not answer. passed is how long the command has
// run. It tells warnings when the clocks begin to differ.
func (c *keepClock) now(host, shards time.Time, passed time.Duration, warnings io.Writer) time.Time {
	times := []time.Time{host}
	if !shards.IsZero() {
		times = append(times, shards)
	}
	if !c.set && (c.began.IsZero() || !shards.IsZero()) {
		c.began, c.set = slices.MaxFunc(times, time.Time.Compare).Add(-passed), !shards.IsZero()
	}
	latest := slices.MaxFunc(times, time.Time.Compare)
	earliest := slices.MinFunc(append(times, c.began.Add(passed)), time.Time.Compare)
	differ := latest.Sub(earliest) > keepTolerance
	if differ && !c.warned {
		fmt.Fprintf(warnings, "warning: --keep counts back from %s and not from %s, because the clocks of this host and the shards differ or were set\n"+
			"Hint: when all clocks are right, start the command again\n", earliest.UTC().Format(time.RFC3339), latest.UTC().Format(time.RFC3339))
	}
	c.warned = differ
	return earliest
}
