//go:build mutants

package sim

import (
	"regexp"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// The checkers of runs with access control notice mistakes. A failure of another kind does not
// count.
func TestAccessMutants(t *testing.T) {
	for _, m := range []struct{ name, complaint string }{
		{"salts-from-disk", "uses the salt .* a second time"},
		{"submit-unchecked", "the commit .* has succeeded"},
		{"prepare-unchecked", "the commit .* has succeeded"},
		{"read-unchecked", "the read .* has succeeded"},
		{"shared-read-leaks", "the read .* has succeeded"},
		{"scan-ignores-end", "the scan .* has succeeded"},
		{"watch-unchecked", "the watch .* has succeeded"},
		{"revocation-lost", "has succeeded|differ from the operator's"},
		{"session-has-no-owner", "the stranger"},
	} {
		complaint := regexp.MustCompile(m.complaint)
		mutant.Catch(t, m.name, "the simulator with --access", mutant.Seeds(mutantSeeds, func(seed int64) string {
			if _, err := (Mode{Access: true}).Run(seed, Cut{}); err != nil && complaint.MatchString(err.Error()) {
				return err.Error()
			}
			return ""
		}))
	}
}
