package main

import (
	"strings"
	"testing"
	"time"
)

func TestKeepCountsFromAClockThatIsNotAhead(t *testing.T) {
	t.Parallel()
	const far = 10_000 * time.Hour
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for name, c := range map[string]struct {
		host, shards [2]time.Duration // how wrong they are at the start, and later
		wrong        time.Duration
		warnings     int
	}{
		"all are right":       {},
		"the host was behind": {host: [2]time.Duration{-far, 0}, warnings: 1},
		"the host was ahead":  {host: [2]time.Duration{far, 0}, warnings: 1},
		"the host is ahead":   {host: [2]time.Duration{far, far}, warnings: 1},
		"the host is behind":  {host: [2]time.Duration{-far, -far}, wrong: -far, warnings: 1},
		"all step ahead":      {host: [2]time.Duration{0, far}, shards: [2]time.Duration{0, far}, warnings: 1},
		"all were behind":     {host: [2]time.Duration{-far, 0}, shards: [2]time.Duration{-far, 0}, wrong: -far, warnings: 1},
	} {
		var clock keepClock
		var said strings.Builder
		var wrong time.Duration
		for round := range 3 {
			passed, i := time.Duration(round)*time.Hour, min(round, 1)
			now := began.Add(passed)
			wrong = clock.now(now.Add(c.host[i]), now.Add(c.shards[i]), passed, &said).Sub(now)
		}
		if wrong != c.wrong || strings.Count(said.String(), "warning") != c.warnings {
			t.Errorf("%s: wrong by %v, and says %q", name, wrong, said.String())
		}
	}
}
