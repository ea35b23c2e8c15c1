//go:build mutants

package paxos

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMutantSilentEntries(t *testing.T) {
	for name, story := range map[string]string{
		"silent-unbatched":  "no batching",
		"silent-last":       "a burst",
		"silent-window":     "a long burst",
		"silent-large":      "a large entry",
		"silent-overtaken":  "the last overtakes",
		"silent-duplicate":  "an entry is doubled",
		"silent-repetition": "the first is lost",
	} {
		mutant.Catch(t, name, "a burst in paxos", func() string { return burstStories[story].run(t, false) })
	}
}
