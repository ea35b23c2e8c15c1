package model

import (
	"flag"
	"strings"
	"testing"
)

var seeds = flag.Int("seeds", 2000, "the number of runs with all rules")

const (
	twoOwners = "a slot has two sure owners"
	noOwner   = "a slot gets no owner, or a move or survey never ends"
	keysLost  = "keys are lost that their last owner still had"
)

func story(seed int, without rule) string {
	w := newWorld(seed, without)
	w.tell = true
	w.run()
	return w.failure + "\n" + strings.Join(w.story[max(len(w.story)-300, 0):], "")
}

func TestSlotsKeepOneOwnerAndTheirKeys(t *testing.T) {
	counts := map[string]int{}
	for seed := range *seeds {
		w := newWorld(seed, "")
		w.counts = counts
		if w.run(); w.failure != "" {
			t.Fatalf("seed %d: %s", seed, story(seed, ""))
		}
	}
	t.Log(counts)
	for _, event := range []string{"takes", "takes back", "finishes", "retires", "confirms", "owns"} {
		if counts[event] == 0 {
			t.Errorf("no shard ever %s", event)
		}
	}
}

func TestEachRuleIsNeeded(t *testing.T) {
	for without, first := range firstSeeds {
		t.Run(string(without), func(t *testing.T) {
			for seed := first; seed < first+30_000; seed++ {
				w := newWorld(seed, without)
				if w.run(); w.failure != "" {
					t.Logf("seed %d: %s", seed, story(seed, without))
					all := newWorld(seed, "")
					if all.run(); all.failure != "" {
						t.Errorf("it fails with the rule, too: %s", all.failure)
					}
					return
				}
			}
			t.Error("nothing goes wrong without this rule")
		})
	}
}

// Any owner is safe for a slot without keys, but the operator expects the layout to stay.
func TestSlotsStayIfAllShardsLoseEverything(t *testing.T) {
	for _, without := range []rule{"", blankCopyYields, heirByEntry} {
		stayed := true
		for seed := range 30 {
			w := newWorld(seed, without)
			w.run()
			before := w.published
			for _, g := range w.shards {
				w.lose(g, 1)
				g.metadata = before
			}
			if w.settle(); w.failure != "" {
				t.Fatalf("seed %d without the rule %q: %s", seed, without, w.failure)
			}
			for _, g := range w.shards {
				stayed = stayed && g.slots == before.entries[g.id].slots
			}
		}
		if stayed != (without == "") {
			t.Errorf("without the rule %q, the slots stay: %v", without, stayed)
		}
	}
}
