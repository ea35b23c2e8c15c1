package replica

import (
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// SystemClock reads the machine's clocks. The boot-time clock goes on while the machine is
// suspended, so that a lease cannot outlive a sleep.
type SystemClock struct{}

// Now reads both clocks.
func (SystemClock) Now() Instant {
	return disturbed(Instant{Now: wire.Time(bootTime()), Wall: time.Now().UnixNano()})
}
