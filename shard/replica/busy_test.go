package replica

import (
	"math"
	"testing"
	"time"
)

func TestOnlyLastingWorkMakesALoopLastinglyBusy(t *testing.T) {
	var loop busyMeter
	var m taskMeter
	var now time.Duration
	for _, c := range []struct {
		length         time.Duration
		share, lasting float64
	}{{time.Second, 0.9, 0.01}, {5 * time.Minute, 0.9, 0.9}, {time.Second, 0.1, 0.88}, {5 * time.Minute, 0.1, 0.1}} {
		for end := now + c.length; now < end; now += time.Millisecond {
			took := time.Duration(c.share * float64(time.Millisecond))
			m.worked += took
			if loop.add(now, now+took) {
				m.endPeriod(&loop, m.worked)
			}
		}
		if math.Abs(m.Share-c.share) > 0.02 || math.Abs(m.Lasting-c.lasting) > 0.02 {
			t.Errorf("after %+v: %+v", c, m.Busy)
		}
	}
}
