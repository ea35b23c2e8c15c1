package rtt

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

const ms = wire.Millisecond

func TestTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		samples     []wire.Duration
		times       int
		least, most wire.Duration
	}{
		"no samples":        {nil, 0, 10 * ms, 10 * ms},
		"the first sample":  {[]wire.Duration{30 * ms}, 1, 90 * ms, 90 * ms},
		"near":              {[]wire.Duration{ms / 10}, 50, 10 * ms, 11 * ms},
		"far":               {[]wire.Duration{30 * ms}, 50, 40 * ms, 40 * ms},
		"jitter":            {[]wire.Duration{10 * ms, 50 * ms}, 50, 50 * ms, 120 * ms},
		"a clock went back": {[]wire.Duration{-ms}, 1, 10 * ms, 10 * ms},
	} {
		var e Estimate
		for range c.times {
			for _, s := range c.samples {
				e.Add(s)
			}
		}
		if got := e.Timeout(10 * ms); got < c.least || got > c.most {
			t.Errorf("%s: %d ns, want %d to %d", name, got, c.least, c.most)
		}
	}
}

func TestTheEstimateFollowsAChange(t *testing.T) {
	var e Estimate
	for range 50 {
		e.Add(2 * ms)
	}
	for i := range 50 {
		if e.Add(30 * ms); e.Timeout(ms) < 30*ms {
			t.Fatalf("after %d longer round trips the timeout is %d ns", i+1, e.Timeout(ms))
		}
	}
	for range 50 {
		e.Add(2 * ms)
	}
	if got := e.Timeout(ms); got > 3*ms+ms/10 {
		t.Errorf("after the round trips became short again, the timeout is %d ns", got)
	}
}
