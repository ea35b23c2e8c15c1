//go:build mutants

package sim

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// focus is a short run whose load and faults are a part of the usual ones. So it finds certain
// mistakes within a few seeds, whatever changes the traces.
type focus struct {
	mode      Mode
	shards    int
	workloads string
	faults    string // "" is all
	plan      func(*Plan)
	adapt     func(*simulation)
}

func (f focus) run(seed int64) error {
	const length = 2 * wire.Second
	_, err := guarded(seed, func() (Report, error) {
		s := newPlanned(seed, false, Cut{Faults: length}, func(p *Plan) {
			p.Hosts, p.Replicas, p.Shards, p.Clients, p.Crowd = 3, 3, f.shards, 5, 0
			p.Large, p.OlderLevel, p.Kernel = false, false, KernelPlan{}
			f.mode.plan(seed, p)
			p.Faults = length
			if f.plan != nil {
				f.plan(p)
			}
		})
		s.mortality, s.rushes = 0, nil
		s.mix = slices.DeleteFunc(s.mix, func(w workload) bool { return !strings.Contains(f.workloads, w.name) })
		s.nemesis.mix = slices.DeleteFunc(slices.Clone(s.nemesis.mix), func(k fault) bool { return f.faults != "" && !strings.Contains(f.faults, k.name) })
		if f.adapt != nil {
			f.adapt(s)
		}
		return s.run()
	})
	return err
}

// catch lets seeds find mutants. A seed counts only if it passes without the mutant.
func catch(t *testing.T, names string, run func(seed int64) error) {
	checked := map[int64]bool{}
	for _, name := range strings.Fields(names) {
		mutant.Catch(t, name, "the simulator", mutant.Seeds(mutantSeeds, func(seed int64) string {
			err := run(seed)
			if err == nil {
				return ""
			}
			if !checked[seed] {
				checked[seed] = true
				mutant.Set("")
				if err := run(seed); err != nil {
					t.Errorf("without a mutant: %v", err)
				}
			}
			return err.Error()
		}))
	}
}

// Seeds of the usual kind find these, too, but only one in ten or twenty does.
func TestMutantsOfRarePlans(t *testing.T) {
	catch(t, "floor-stays", focus{shards: 1, workloads: "wander", faults: "loss burst", plan: forgetQuickly}.run)
	catch(t, "plain-store", runRaces)
	catch(t, "released-unsaved claimed-unsaved lags-acknowledged", focus{shards: 2, workloads: "registers", plan: pinEntries}.run)
	catch(t, "paused-acknowledges", focus{shards: 2, workloads: "registers", faults: "pause", plan: pinEntries}.run)
}

// forgetQuickly lets shards drop old versions and tombstones at once.
func forgetQuickly(p *Plan) {
	p.Journal, p.AwaitSync = false, false
	p.Retention, p.Garbage = wire.Millisecond, 1
}

// pinEntries lets kernels acknowledge entries that outlive their process.
func pinEntries(p *Plan) {
	p.Journal, p.AwaitSync = true, false
	p.Kernel = KernelPlan{Offloads: replica.AllOffloads, Log: 32, Lag: calmLag, Rivals: calmRivals}
}
