package sim

import "testing"

func TestSeedsCheckVersions(t *testing.T) {
	const most = 20
	unmet := map[string]bool{editCommitted: true, editOutdated: true, dumpRestored: true, flagRefused: true, tokenFound: true}
	for seed := int64(firstVersionsSeed); len(unmet) > 0; seed++ {
		if seed == firstVersionsSeed+most {
			t.Fatalf("%d seeds have not met %v", most, unmet)
		}
		report, err := Run(seed)
		if err != nil {
			t.Fatal(err)
		}
		for name, n := range report.Situations {
			if n > 0 {
				delete(unmet, name)
			}
		}
	}
}
