package offloadtest

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// Some checks need a leader that stays in office only by what kernels do, and wait for longer than
// its election timeout to see that. If the whole machine stalls meanwhile, the leader rightly gives
// up, and the check has shown nothing. It is then repeated. That hides no fault: a wrong or lost
// value always fails the test, and so does a lapse without a stall.

// errLapse marks the errors of a check that a stall can cause.
var errLapse = errors.New("the leader or its lease has lapsed")

func lapse(format string, args ...any) error {
	return fmt.Errorf("%w: %w", errLapse, fmt.Errorf(format, args...))
}

const (
	// longStall is a quarter of the election timeout of those checks.
	longStall = 250 * time.Millisecond
	// stalledTries bounds the runs of a check on a machine that always stalls.
	stalledTries = 10
)

// despiteStalls runs a check until its result is not due to a stall. run returns the longest stall
// during the check, and its result.
func despiteStalls(t *testing.T, run func() (time.Duration, error)) error {
	for try := 1; ; try++ {
		stall, err := run()
		if !errors.Is(err, errLapse) || stall < longStall || try == stalledTries {
			return err
		}
		t.Logf("the check is repeated, because the machine has stalled for %v: %v", stall, err)
	}
}

func TestOnlyALapseAfterAStallIsRepeated(t *testing.T) {
	for _, c := range []struct {
		stall time.Duration
		err   error
		runs  int
	}{
		{time.Second, nil, 1},
		{time.Second, errors.New("a write is lost"), 1},
		{time.Millisecond, lapse("another view"), 1},
		{time.Second, lapse("another view"), stalledTries},
	} {
		runs := 0
		err := despiteStalls(t, func() (time.Duration, error) {
			runs++
			return c.stall, c.err
		})
		if !errors.Is(err, c.err) || runs != c.runs {
			t.Errorf("%v after a stall of %v: %v after %d runs", c.err, c.stall, err, runs)
		}
	}
}
