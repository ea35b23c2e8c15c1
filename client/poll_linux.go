package client

import "golang.org/x/sys/unix"

const canYield = true

// yieldThread lets the kernel run other threads that wait for this processor.
func yieldThread() { _, _ = unix.RawSyscallNoError(unix.SYS_SCHED_YIELD, 0, 0, 0) }
