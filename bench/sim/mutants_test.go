//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// mistakes are known ways to be wrong that only the whole shows, or that the whole should show too.
var mistakes = []string{
	"no-turns",
	"no-held-moments",
	"absent-unvalidated",
	"yes-times-out",
	"forget-at-commit",
	"silence-is-abort",
	"deleted-unvalidated",
	"range-unvalidated",
	"timestamps-order",
	"scan-ignores-prepared",
	"past-ignores-prepared",
	"claim-first",
	"unclaimed",
	"acks-unread",
	"switched-unfenced",
	"promise-unkept",
	"gap-disarms",
}

// mutantSeeds is how many seeds the simulator has to notice one mistake. Most need one or two.
// The limit is so high that a change of all traces does not make the rarest one fail by chance.
const mutantSeeds = 300

// Only one of several hundred seeds notices cold-start-without-merge, so a scenario of package
// paxos does.
func TestMutants(t *testing.T) {
	mutant.Catch(t, "exhausted-unfenced", "a cluster beyond its words", func() string {
		if err := exhaustStateWord(); err != nil {
			return err.Error()
		}
		return ""
	})
	mutant.Catch(t, "drain-on-arrival", "a turn without a message", func() string {
		if err := storedWithoutAMessage(); err != nil {
			return err.Error()
		}
		return ""
	})
	mutant.Catch(t, "fence-drops", "a swarm of the simulator", mutant.Seeds(mutantSeeds, func(seed int64) string {
		if _, err := RunSwarm(seed); err != nil {
			return err.Error()
		}
		return ""
	}))
	mutant.Catch(t, "snapshot-loses-state", "two power cuts", func() string { return cutPowerTwice(t) })
	for name, script := range map[string]string{
		"yes-not-held": "vote", "provisional-yes-is-final": "vote", "awaited-vote-is-final": "vote", "ring-is-disk": "vote",
		"commit-not-held": "commit", "inquiry-not-held": "inquiry", "no-not-held": "answers", "window-ignored": "window",
		"cold-start-asks-all": "alone",
	} {
		mutant.Catch(t, name, "a power cut in the simulator", mutant.Seeds(mutantSeeds, func(seed int64) string {
			if err := runScript(script, seed); err != nil {
				return err.Error()
			}
			return ""
		}))
	}
	for _, name := range mistakes {
		mutant.Catch(t, name, "the simulator", mutant.Seeds(mutantSeeds, func(seed int64) string {
			if _, err := Run(seed); err != nil {
				return err.Error()
			}
			return ""
		}))
	}
}

func TestMutantsOfOutages(t *testing.T) {
	for _, name := range []string{
		"never-withdraws", "watch-waits-for-all-locks", "watch-passes-later-lock", "stamp-continues-anywhere",
	} {
		mutant.Catch(t, name, "an outage of a shard", mutant.Seeds(mutantSeeds, func(seed int64) string {
			if _, err := newShardOutage(seed, shardFaults[0]).run(); err != nil {
				return err.Error()
			}
			return ""
		}))
	}
}

func TestMutantRevivals(t *testing.T) {
	for _, name := range []string{"failed-proposal-not-held", "proposal-fails-provisionally"} {
		mutant.Catch(t, name, "a power cut in the simulator", mutant.Seeds(mutantSeeds, func(seed int64) string {
			if err := runRevival(seed); err != nil {
				return err.Error()
			}
			return ""
		}))
	}
}
