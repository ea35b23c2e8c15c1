//go:build mutants

package server

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDisk(t *testing.T) {
	mutant.Catch(t, "status-reads-disk", "a read that hangs", func() string { return waitsForDisk(t, time.Second) })
}
