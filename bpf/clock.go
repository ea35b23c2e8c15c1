//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/anodekv/anode/internal/wire"
)

// clockOffset is how far the boot-time clock of this process is ahead of the host's, which the
// programs read. It is not 0 in a time namespace, and cannot change while the namespace has a
// process. Every time that is stored in a map or read from one must be converted.
type clockOffset wire.Time

// readClockOffset reads the offset from the directory of the process in /proc.
func readClockOffset(self fs.FS) (clockOffset, error) {
	text, err := fs.ReadFile(self, "timens_offsets")
	if errors.Is(err, fs.ErrNotExist) {
		if _, err = fs.Stat(self, "stat"); err == nil {
			return 0, nil // the kernel has no time namespaces
		}
	}
	if err != nil {
		return 0, fmt.Errorf("%w: /proc must be mounted, to tell whether a time namespace shifts the clock: %w", ErrUnsupported, err)
	}
	for line := range strings.Lines(string(text)) {
		var seconds, nanoseconds int64
		if _, err := fmt.Sscanf(line, "boottime %d %d", &seconds, &nanoseconds); err == nil {
			return clockOffset(seconds*1e9 + nanoseconds), nil
		}
	}
	return 0, fmt.Errorf("%w: /proc/self/timens_offsets does not tell the offset of the boot-time clock: %q", ErrUnsupported, text)
}

// toHost converts a time of this process. 0 means none, on both clocks.
func (o clockOffset) toHost(t wire.Time) wire.Time { return shifted(t, -o) }

// fromHost converts a time of the programs.
func (o clockOffset) fromHost(t wire.Time) wire.Time { return shifted(t, o) }

func shifted(t wire.Time, by clockOffset) wire.Time {
	if t == 0 {
		return 0
	}
	return max(t+wire.Time(by), 1)
}
