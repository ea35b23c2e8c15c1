//go:build !linux

package launch

import "syscall"

// endWithParent has no effect, because only Linux supports it.
func endWithParent() *syscall.SysProcAttr { return nil }
