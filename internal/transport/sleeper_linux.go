package transport

import (
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// sleeper lets one goroutine wait for a descriptor in Go's poller, until a time or until another
// goroutine wakes it.
//
// The goroutine sets sleeping, then its deadline if necessary, and then checks woken. wake sets
// woken, then checks sleeping, and if it is set moves the deadline into the past. One of them sees
// the other, so no wake-up is lost, and wake is cheap while the goroutine is busy. A deadline may
// expire too early, if it was set for an earlier wait. The goroutine then sets another one.
type sleeper struct {
	file     *os.File
	raw      syscall.RawConn
	sleeping atomic.Bool
	woken    atomic.Bool
	armed    time.Time // the last deadline that arm has set
}

// longAgo is a deadline that has always expired.
var longAgo = time.Unix(1, 0)

func (s *sleeper) wake() {
	if !s.woken.Load() && !s.woken.Swap(true) && s.sleeping.Load() {
		s.ring()
	}
}

// ring ends the wait.
func (s *sleeper) ring() {
	_ = s.file.SetReadDeadline(longAgo) // fails only if the file is closed, and then nobody waits
}

// arm ensures that the wait ends at a time. A deadline that expires in the second half of the wait
// stays, because setting one costs a tenth of a single request.
func (s *sleeper) arm(now, until time.Time) error {
	if s.armed.After(until) || s.armed.Before(now.Add(until.Sub(now)/2)) {
		s.armed = until
		return s.file.SetReadDeadline(until)
	}
	return nil
}
