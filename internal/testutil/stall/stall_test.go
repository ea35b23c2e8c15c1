package stall

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAWaitIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := Longest(func() { time.Sleep(time.Minute) }); got != resolution {
			t.Errorf("a stall of %v", got)
		}
	})
}

// The goroutine that watches begins to run three seconds late.
func TestTheLongestStallIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done, result := make(chan struct{}), make(chan time.Duration)
		go watch(time.Now().Add(-3*time.Second), done, result)
		time.Sleep(time.Minute)
		close(done)
		if got := <-result; got != 3*time.Second+resolution {
			t.Errorf("a stall of %v", got)
		}
	})
}
