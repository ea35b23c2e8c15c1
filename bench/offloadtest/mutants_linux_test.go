//go:build mutants

package offloadtest

import (
	"testing"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/testutil/mutant"
)

// mistakes that nodes make in turn, and the check that must notice each.
var mistakes = []struct {
	name, by string
	cfg      netns.Config
	check    check
}{
	{"offload-unheard", "a cluster without heartbeats", patient, alone},
	{"acks-unread", "a leader that receives no acknowledgements", patient, counted},
	{"gap-disarms", "loss on real wires", netns.Config{}, loss(5 * time.Second)},
	{"unclaimed", "loss on real wires", netns.Config{}, loss(5 * time.Second)},
	{"acknowledged-ungranted", "a cluster without heartbeats", patient, alone},
	{"kernel-grant-forgotten", "a lease of one kernel", leased, keptLease},
	{"restart-as-new", "nodes that are killed", netns.Config{Shards: 2}, killed},
	{"pinned-ignored", "nodes that are killed at once", durable, allKilled},
	{"pinned-ignored", "killed nodes with encryption", encrypted, killedWithEncryption},
	{"drain-on-arrival", "a cluster without heartbeats", patient, alone},
	{"switched-unfenced", "switching under load", netns.Config{Shards: 2}, switched},
	{"switched-unfenced", "fences in bursts", netns.Config{Shards: 2}, bursts},
}

// tries is how often a check may miss a mistake: on real wires chance decides whether it comes to
// show.
const tries = 3

func TestMutants(t *testing.T) {
	defer func(before time.Duration) { patience = before }(patience)
	patience = 15 * time.Second // some are noticed by waiting in vain, under load
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			mutant.Catch(t, m.name, m.by, func() string {
				cfg := m.cfg
				cfg.Env = []string{mutant.Variable + "=" + m.name}
				for range tries {
					if err := in(t, cfg, m.check); err != nil {
						return err.Error()
					}
				}
				return ""
			})
		})
	}
}
