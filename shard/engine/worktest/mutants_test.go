//go:build mutants

package worktest_test

import (
	"regexp"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutants(t *testing.T) {
	binary := buildCounting(t)
	for name, subtest := range map[string]string{
		"chain-without-shortcuts":   "versions-moved",
		"hot-key-purged-at-once":    "versions-moved",
		"hot-key-collected-at-once": "versions-aged",
		"sessions-searched-at-once": "sessions-aged",
		"range-visits-all-keys":     "one-expiry-moved",
		"new-slots-visit-all-keys":  "one-expiry-moved",
		"rollback-visits-all-keys":  "one-expiry-moved",
		"sweep-passes-all-foreign":  "one-expiry-moved",
	} {
		mutant.Catch(t, name, "the work of an iteration", func() string {
			output, _ := runCounting(binary, subtest, name)
			return regexp.MustCompile(`.*the work grows too fast`).FindString(output)
		})
	}
}
