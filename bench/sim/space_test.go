package sim

import (
	"maps"
	"testing"
)

// Seeds draw short disks in all kinds of runs.
func TestSlowSeedsHaveShortDisks(t *testing.T) {
	for _, m := range []Mode{{Swarm: true}, {Loss: true}, {Power: true}, {Changes: true}, {Moves: true}} {
		meetShortDisks(t, m)
	}
	meetShortDisks(t, Mode{}, memberRests, restsInElection, restsInRecovery, servedWhileShort, shardOutOfSpace)
}

// meetShortDisks runs seeds until they have had the fault and some situations.
func meetShortDisks(t *testing.T, m Mode, situations ...string) {
	const most = 300
	unmet := map[string]bool{shortDisk.name: true}
	for _, name := range situations {
		unmet[name] = true
	}
	for seed := int64(firstSpaceSeed); len(unmet) > 0; seed++ {
		if seed == firstSpaceSeed+most {
			t.Fatalf("%+v: %d seeds have not met %v", m, most, unmet)
		}
		if !m.newSimulation(seed, Cut{}).plan().Space {
			continue
		}
		report, err := m.Run(seed, Cut{})
		if err != nil {
			t.Fatalf("%+v: %v", m, err)
		}
		maps.DeleteFunc(unmet, func(name string, _ bool) bool { return report.Faults[name]+report.Situations[name] > 0 })
	}
}

func TestAMemberRestsInSomeSeed(t *testing.T) { meetShortDisks(t, Mode{}, memberRests) }

func TestACutLeavesOutShortDisks(t *testing.T) {
	seed := int64(firstSpaceSeed)
	for !newSimulation(seed).plan().Space {
		seed++
	}
	for want, without := range [][]string{{shortDisk.name}, nil} {
		report, err := RunCut(seed, false, Cut{Faults: longestFault + shortest, Clients: 1, NoCrowd: true, Without: without})
		if err != nil || min(report.Faults[shortDisk.name], 1) != want {
			t.Errorf("without %q: %v, %v", without, report.Faults, err)
		}
	}
}

func TestSlowOneShortDiskStopsNoWrite(t *testing.T) {
	for seed := int64(1); seed <= seeds; seed++ {
		if _, err := newLasting(seed, lastingShortage).run(); err != nil {
			t.Error(err)
		}
	}
}
