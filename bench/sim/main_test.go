package sim

import (
	"runtime/debug"
	"testing"
)

// A simulated run holds a few megabytes and creates much garbage. So the collector may run less
// often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}
