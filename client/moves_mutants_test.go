//go:build mutants

package client_test

import (
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMoveMutants(t *testing.T) {
	mutant.Catch(t, "stamp-covers-new-shards", "a scenario of client", client.MisreadStamp)
	mutant.Catch(t, "moving-slots-are-reached", "a scenario of client", client.MisjudgedLockedScan)
	for _, s := range moveScenarios {
		if s.mutant != "" {
			mutant.Catch(t, s.mutant, "a scenario of client", func() string { return playMove(t, s.mutant) })
		}
	}
}
