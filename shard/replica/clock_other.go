//go:build !linux

package replica

import (
	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// bootTime reads the monotonic clock in nanoseconds. On these systems it is the clock that goes on
// while the machine is suspended, or there is none.
func bootTime() int64 { return readClock(unix.CLOCK_MONOTONIC) }

// ProcessorTime returns the processor time that the process has used.
func ProcessorTime() wire.Duration { return wire.Duration(readClock(unix.CLOCK_PROCESS_CPUTIME_ID)) }

func readClock(id int32) int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(id, &ts); err != nil {
		panic("replica: cannot read a clock: " + err.Error())
	}
	return ts.Nano()
}
