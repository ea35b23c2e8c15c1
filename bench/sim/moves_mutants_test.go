//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// The checkers of runs with moves notice mistakes.
func TestMoveMutants(t *testing.T) {
	for mode, names := range map[Mode][]string{
		{Moves: true}: {
			"copy-misses-writes", "load-drops-expiry", "purge-keeps-keys", "read-of-old-version",
			"scan-shows-foreign-keys", "past-with-present-slots", "watch-passes-border",
		},
		{Moves: true, Power: true}: {"load-answered-before-disk", "last-load-before-disk"},
		{Moves: true, Loss: true}:  {"unsure-shard-serves"},
	} {
		for _, name := range names {
			mutant.Catch(t, name, "the simulator with --moves", mutant.Seeds(mutantSeeds, func(seed int64) string {
				if _, err := mode.Run(seed, Cut{}); err != nil {
					return err.Error()
				}
				return ""
			}))
		}
	}
}
