// Package stall tells a test whether the machine has stood still. A real time limit can pass during
// a stall without any fault of the product. The test then repeats that step.
package stall

import "time"

// resolution is how often a stall is looked for.
const resolution = 20 * time.Millisecond

// Longest calls f, and returns the longest time for which this process has not run meanwhile. It is
// up to 20 ms too long.
func Longest(f func()) time.Duration {
	done, result := make(chan struct{}), make(chan time.Duration, 1)
	go watch(time.Now(), done, result)
	func() {
		defer close(done) // f may end its goroutine, as a failing test does
		f()
	}()
	return <-result
}

func watch(last time.Time, done <-chan struct{}, result chan<- time.Duration) {
	var longest time.Duration
	for ended := false; !ended; {
		select {
		case <-done:
			ended = true
		case <-time.After(resolution):
		}
		now := time.Now()
		longest, last = max(longest, now.Sub(last)), now
	}
	result <- longest
}
