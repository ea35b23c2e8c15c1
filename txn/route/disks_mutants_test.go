//go:build mutants

package route

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantSlowDisks(t *testing.T) {
	mutant.Catch(t, "disks-unmeasured", "slow disks in txn/route", repeatedForDisks)
}

func TestMutantNarrowLink(t *testing.T) {
	mutant.Catch(t, "copies-fill-the-link", "a narrow link in txn/route", copiesOnANarrowLink)
}

func TestMutantOutage(t *testing.T) {
	mutant.Catch(t, "outage-is-polled", "an outage in txn/route", looksInAnOutage)
}
