//go:build linux

package bpf

import (
	"runtime"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// lockstep makes two threads run at the same moment. A busy machine seldom does that by itself: it
// runs both on one CPU, or one finishes its burst while the other waits for a CPU. So each thread
// has a CPU of its own, and before each step it spins until the other one has come that far.
type lockstep struct{ steps [hammerThreads]atomic.Int64 }

// join binds the goroutine to a CPU, which differs for threads 0 and 1. Its thread ends with it.
func (*lockstep) join(t *testing.T, thread int) {
	runtime.LockOSThread()
	var allowed, own unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Error(err)
		return
	}
	for cpu, left := 0, thread%allowed.Count(); own.Count() == 0; cpu++ {
		if allowed.IsSet(cpu) {
			if left--; left < 0 {
				own.Set(cpu)
			}
		}
	}
	if err := unix.SchedSetaffinity(0, &own); err != nil {
		t.Error(err)
	}
}

// step returns when the other thread has called it as often.
func (l *lockstep) step(thread int) {
	for n := l.steps[thread].Add(1); l.steps[1-thread].Load() < n; {
	}
}
