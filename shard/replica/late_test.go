package replica_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

type punctual struct {
	listener
	late []wire.Duration
}

func (e *punctual) Late(_ replica.Instant, by wire.Duration) { e.late = append(e.late, by) }

// lateIteration makes turns on time and a late one. It returns what the engine has learned, if that
// is wrong.
func lateIteration(t *testing.T) string {
	e := &punctual{}
	r := replica.New(replica.Config{DatagramBytes: 1400}, e, &replica.MemoryDisk{}, replica.UserSpace{})
	now := wire.Time(wire.Second)
	for _, by := range []wire.Duration{0, 0, 70 * wire.Millisecond, 0} {
		now = now.Add(by)
		if err := r.Step(replica.Instant{Now: now}, nil, &post{}); err != nil {
			t.Fatal(err)
		}
		now = now.Add(r.BeforeWait(now))
	}
	if !slices.Equal(e.late, []wire.Duration{70 * wire.Millisecond}) {
		return fmt.Sprint("late by ", e.late)
	}
	return ""
}

func TestTheEngineLearnsOfALateIteration(t *testing.T) {
	if wrong := lateIteration(t); wrong != "" {
		t.Error(wrong)
	}
}
