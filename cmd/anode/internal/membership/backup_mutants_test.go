//go:build mutants

package membership

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfBackups(t *testing.T) {
	mutant.Catch(t, "backup-of-old-members", "plans with backups", func() string { return unknownBackups() })
	mutant.Catch(t, "stopped-backup-counts", "plans with backups", func() string { return unknownBackups() })
}
