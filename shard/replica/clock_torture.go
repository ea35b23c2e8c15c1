//go:build torture

package replica

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/anodekv/anode/internal/wire"
)

// ClocksVariable is an environment variable that names a directory. The file there whose name is
// the ID of this process holds a [clockError] as JSON. Only builds with the tag torture read it.
const ClocksVariable = "ANODE_CLOCKS"

// lookEvery is how often the file is read.
const lookEvery = 20 * wire.Millisecond

// clockError describes wrong clocks. From Since on, by the true boot-time clock, the wall clock is
// ahead by Wall and the boot-time clock by Boot. Both gain by their drifts, in parts per million.
type clockError struct {
	Since     wire.Time `json:"Since"`
	Wall      int64     `json:"Wall"`
	Boot      int64     `json:"Boot"`
	WallDrift int64     `json:"WallDrift"`
	BootDrift int64     `json:"BootDrift"`
}

var (
	wrongClock atomic.Pointer[clockError]
	lookedAt   atomic.Int64
	latest     atomic.Int64 // of the boot-time clock's readings
	clockFile  = filepath.Join(os.Getenv(ClocksVariable), strconv.Itoa(os.Getpid()))
)

// disturbed makes a reading wrong. The boot-time clock never goes back.
func disturbed(t Instant) Instant {
	if last := lookedAt.Load(); int64(t.Now)-last > int64(lookEvery) && lookedAt.CompareAndSwap(last, int64(t.Now)) {
		if b, err := os.ReadFile(clockFile); err == nil {
			e := &clockError{}
			if err := json.Unmarshal(b, e); err != nil {
				panic("replica: " + clockFile + ": " + err.Error())
			}
			wrongClock.Store(e)
		}
	}
	e := wrongClock.Load()
	if e == nil {
		return t
	}
	past := max(0, int64(t.Now-e.Since))
	t.Wall += e.Wall + past*e.WallDrift/1_000_000
	t.Now += wire.Time(e.Boot + past*e.BootDrift/1_000_000)
	// The file is read later than it was written, so a new error could set the clock back.
	for {
		last := latest.Load()
		if int64(t.Now) <= last {
			t.Now = wire.Time(last)
			return t
		}
		if latest.CompareAndSwap(last, int64(t.Now)) {
			return t
		}
	}
}
