package scale

import (
	"errors"
	"slices"
	"testing"
)

func TestAMeasurementFollowsARunWithoutALeaderChange(t *testing.T) {
	for _, c := range []struct {
		name      string
		calmRuns  int
		elections []int64 // of each run
	}{
		{"leaders that stay", 1, []int64{0, 0}},
		{"leaders that spread", 1, []int64{2, 1, 0, 0}},
		{"leaders that spread slowly", 2, []int64{0, 1, 0, 1, 0, 0, 0}},
		{"a change during the measurement", 1, []int64{0, 1}},
		{"leaders that never stay", 1, slices.Repeat([]int64{1}, maxWarmUps+1)},
	} {
		runs := 0
		got, err := afterWarmUp(c.calmRuns, func() (Row, error) {
			runs++
			return Row{Runs: runs, Elections: c.elections[runs-1]}, nil
		})
		if last := len(c.elections); err != nil || got != (Row{Runs: last, Elections: c.elections[last-1]}) {
			t.Errorf("%s: %+v, %v; want run %d", c.name, got, err, last)
		}
	}
}

func TestAFailedWarmUpEndsAMeasurement(t *testing.T) {
	failure, runs := errors.New("no node answers"), 0
	_, err := afterWarmUp(1, func() (Row, error) {
		runs++
		return Row{}, failure
	})
	if !errors.Is(err, failure) || runs != 1 {
		t.Errorf("%v after %d runs", err, runs)
	}
}
