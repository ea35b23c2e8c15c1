//go:build !linux

package launch

import "errors"

// mountBPF fails, because only Linux has BPF file systems.
func mountBPF(string) (unmount func(), err error) { return nil, errors.ErrUnsupported }
