package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausesEndWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
		defer cancel()
		if !Sleep(ctx, 10*time.Second) || time.Since(began) != 10*time.Second {
			t.Errorf("a pause of 10 s has ended after %v", time.Since(began))
		}
		ticks := 0
		for tick := time.Tick(10 * time.Second); For(ctx, tick); {
			ticks++
		}
		if Sleep(ctx, time.Hour) || ticks != 3 || time.Since(began) != 45*time.Second {
			t.Errorf("%d ticks, and the end after %v", ticks, time.Since(began))
		}
	})
}
