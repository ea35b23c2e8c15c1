package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// What is left out is not there, and runs of which much was left out are no failures for that.
func TestSlowCutRuns(t *testing.T) {
	for _, cut := range []Cut{
		{Faults: shortest},
		{Faults: wire.Second, Clients: 1},
		{Faults: wire.Second, Without: FaultKinds()},
		{Faults: 2 * wire.Second, Clients: 2, MaxFaults: 1, Without: []string{"crash", "wipe"}},
	} {
		for seed := int64(1); seed <= 3; seed++ {
			report, err := RunCut(seed, seed == 3, cut)
			if err != nil {
				t.Errorf("%+v: %v", cut, err)
			}
			total := 0
			for _, n := range report.Faults {
				total += n
			}
			if cut.Clients > 0 && report.Plan.Clients > cut.Clients || cut.MaxFaults > 0 && total > cut.MaxFaults || report.Plan.Faults > cut.Faults {
				t.Errorf("%+v: %+v", cut, report)
			}
			for _, name := range cut.Without {
				if report.Faults[name] > 0 {
					t.Errorf("%+v: met %s", cut, name)
				}
			}
		}
	}
}

// A cut that leaves out nothing changes nothing, and what does not fail is not shrunk.
func TestNothingCut(t *testing.T) {
	whole, _ := Run(7)
	s := Shrink(7, false, 10)
	if s.Report.Trace != whole.Trace || s.Err != nil || s.Runs != 1 || s.Cut.some() {
		t.Errorf("%+v", s)
	}
}

// Shrinking tries a run without its crowd, and only once.
func TestShrinkingRemovesACrowd(t *testing.T) {
	seed := int64(1)
	for ; newSimulation(seed).plan().Crowd == 0; seed++ {
	}
	s := Shrunk{Cut: Cut{Faults: shortest, Clients: 1}}
	s.Report = newCutSimulation(seed, false, s.Cut).report
	cuts := s.lonelier()
	if len(cuts) != 1 {
		t.Fatalf("with a crowd, the candidates are %+v", cuts)
	}
	s.Cut = cuts[0]
	if s.Report, s.Err = RunCut(seed, false, s.Cut); s.Err != nil || s.Report.Plan.Crowd != 0 || len(s.lonelier()) != 0 {
		t.Errorf("%+v", s)
	}
}
