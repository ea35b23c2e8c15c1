//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// runRaces runs a seed in which reads often meet fast-path commits, and questions meet fences.
func runRaces(seed int64) error {
	s := newPlanned(seed, false, Cut{Faults: 3 * wire.Second}, func(p *Plan) {
		p.Hosts, p.Replicas, p.Shards, p.Clients, p.Registers, p.Accounts, p.Faults = 3, 3, 2, 8, 2, 4, 3*wire.Second
		p.Early, p.AwaitSync, p.Large, p.OlderLevel, p.Lease, p.Crowd = true, false, false, false, 0, 0
		p.Kernel = KernelPlan{Offloads: replica.AllOffloads, Log: 32, Switched: true, Rivals: 0.5}
	})
	s.mortality, s.nemesis.mix = 0, []fault{{"slow logs", func(n *nemesis) func() {
		for link := range 9 {
			n.c.net.bad[[2]int{link / 3, link % 3}] = badLink{delay: 5 * wire.Millisecond}
		}
		return n.c.net.heal
	}}}
	if seed%2 == 0 {
		s.nemesis.mix = earlyFaults[:1]
	}
	_, err := s.run()
	return err
}

func TestMutantsOfFastReads(t *testing.T) {
	deposals := func(m Mode) func(int64) error {
		return func(seed int64) error { _, err := runDeposals(seed, m); return err }
	}
	for names, run := range map[string]func(seed int64) error{
		"answer-used-unconfirmed earlier-question-confirms question-shared-after-leaving any-tag-confirms any-view-confirms " +
			"any-incarnation-confirms confirmation-counts-twice leader-confirms-itself strangers-confirm unconfirmed-span": deposals(Mode{}),
		"lease-from-arrival": func(seed int64) error { return deposals(Mode{})(4 * seed) }, // these can have leases
		"doubt-of-keys-dropped doubt-of-pages-dropped open-is-confirmed": deposals(Mode{}),
		"any-epoch-confirms":                            deposals(Mode{Changes: true}),
		"note-key-of-any-user short-read-trusts-rights": deposals(Mode{Access: true}),
		"span-across-layouts span-of-last-read":         func(seed int64) error { _, err := runHiddenDeletion(seed); return err },
		"any-status-confirms fenced-confirms confirmed-behind-fence confirmation-grows short-read-ignores-locks " +
			"short-read-ignores-promises": runRaces,
	} {
		catch(t, names, run)
	}
}
