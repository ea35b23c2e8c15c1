//go:build mutants

package server

import (
	"testing"

	"github.com/anodekv/anode/internal/test/mutant"
)

func TestMutantsOfRepairs(t *testing.T) {
	for name, lost := range map[string]string{"promise-goes-astray": "promise-0", "journal-goes-astray": "journal-0"} {
		mutant.Catch(t, name, "a replaced directory", func() string { return replaceDuringACheck(t, lost) })
	}
}
