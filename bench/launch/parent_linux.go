package launch

import "syscall"

// endWithParent makes the kernel kill a child process when its parent ends.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
