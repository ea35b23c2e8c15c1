//go:build mutants

package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantOfTheShortWay(t *testing.T) {
	mutant.Catch(t, "short-read-reserves", "a scenario of txn/twopc/leader", func() string { return confirmsAReservation(t) })
}
