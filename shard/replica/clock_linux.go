package replica

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// bootTime reads the boot-time clock in nanoseconds. The call never waits. So it
// bypasses the scheduler of Go, which would cost more than the call itself.
func bootTime() int64 { return readClock(unix.CLOCK_BOOTTIME) }

// ProcessorTime returns the processor time that the process has used.
func ProcessorTime() wire.Duration { return wire.Duration(readClock(unix.CLOCK_PROCESS_CPUTIME_ID)) }

func readClock(id uintptr) int64 {
	var ts unix.Timespec
	_, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&ts)), 0)
	if errno != 0 {
		panic("replica: cannot read a clock: " + errno.Error()) // every Linux has both
	}
	return ts.Nano()
}
