package conn

import (
	"runtime"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// The requests of callers that were answered together leave together, if they call again one after
// the other. The loop does not wait for more callers than were answered.
func TestBatcherWaitsForAnsweredCallers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, c := range []struct{ answered, call, want int }{
		{8, 8, 8}, {1000, 8, 8}, {0, 8, 1}, {1, 8, 1}, {1000, 1, 1},
	} {
		got := 0
		// The scheduler may run them in another order, or run other processes first.
		for began := time.Now(); got != c.want && time.Since(began) < 20*time.Second; {
			got = batchSize(c.answered, c.call)
		}
		if got != c.want {
			t.Errorf("%d were answered and %d call again: a batch of %d, want %d", c.answered, c.call, got, c.want)
		}
	}
}

// batchSize returns how many calls are queued after a wait, if one of them is queued before.
func batchSize(answered, calls int) int {
	b, q := batcher{expected: answered}, &queue{}
	for range calls - 1 {
		go q.put(&Call{})
	}
	q.put(&Call{})
	b.wait(env.System{}, q)
	defer func() {
		for q.len() < calls {
			runtime.Gosched()
		}
	}()
	return q.len()
}

// Callers that do other work first do not delay the others for long.
func TestBatcherWaitIsBounded(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const callers = 64
	b, q := batcher{expected: callers}, &queue{}
	q.put(&Call{})
	var call func(left int)
	call = func(left int) { // each yield adds one call and takes long
		for began := time.Now(); time.Since(began) < times.MaxBatchWait; {
			continue
		}
		q.put(&Call{})
		if left > 1 {
			go func() {
				runtime.Gosched()
				call(left - 1)
			}()
		}
	}
	go call(callers)
	if !b.wait(env.System{}, q) {
		t.Error("wait did not report that time has passed")
	}
	if n := q.len(); n > callers/4 {
		t.Errorf("it waited for %d callers of %d", n, callers)
	}
	for q.len() <= callers {
		runtime.Gosched()
	}
}
