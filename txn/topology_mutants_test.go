//go:build mutants

package txn_test

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantsOfMerge(t *testing.T) {
	for _, name := range []string{"stale-members-win", "stale-address-wins"} {
		mutant.Catch(t, name, "the answers of stale nodes in txn", mergesWrong)
	}
}

func TestMutantOfASelection(t *testing.T) {
	mutant.Catch(t, "key-watch-is-prefix", "the selection of one key in txn", selectsWrong)
}
