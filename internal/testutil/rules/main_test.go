package rules

import (
	"runtime/debug"
	"testing"
)

// These tests create much more garbage than they hold. So the collector may run less often.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}
