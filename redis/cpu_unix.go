//go:build unix

package redis

import (
	"syscall"
	"time"
)

// processTimes returns the CPU time that the process has used.
func processTimes() (user, system time.Duration, ok bool) {
	var usage syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano()), time.Duration(usage.Stime.Nano()), err == nil
}
