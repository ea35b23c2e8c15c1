//go:build mutants

package backupage

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfDestinations(t *testing.T) {
	for _, name := range []string{"only-latest-backup-counts", "unused-directory-counts", "backup-pause-forgotten"} {
		mutant.Catch(t, name, "several backups", func() string { return wrongSlowest(t) })
	}
}
