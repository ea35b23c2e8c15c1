//go:build mutants

package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestScanMutants(t *testing.T) {
	for _, name := range []string{
		"pages-unvalidated", "unconfirmed-page-counts", "page-known-too-late", "last-page-decides", "copy-is-known",
	} {
		mutant.Catch(t, name, "a scenario of txn/coordinator", func() string { return misjudgedScan(t) })
	}
}
