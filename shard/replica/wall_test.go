package replica_test

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// Each large change of the wall clock is counted and reported, forward or back. A slow drift is
// not.
func TestAClockThatIsSetIsTold(t *testing.T) {
	var reported []wire.Duration
	r := replica.New(replica.Config{
		Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, DatagramBytes: 1400,
		ClockSet: func(by wire.Duration) { reported = append(reported, by) },
	}, &listener{}, &replica.MemoryDisk{}, replica.UserSpace{})
	const second = int64(wire.Second)
	wall, now := 1000*second, wire.Time(0)
	for _, set := range []int64{0, 0, 7 * second, 0, second / 100, -3600 * second, -second / 3, 0} {
		now = now.Add(10 * wire.Millisecond)
		wall += set + int64(10*wire.Millisecond)
		if err := r.Step(replica.Instant{Now: now, Wall: wall}, nil, &post{}); err != nil {
			t.Fatal(err)
		}
	}
	want := []wire.Duration{7 * wire.Second, -3600 * wire.Second}
	if !slices.Equal(reported, want) || r.Counters().ClockSets != 2 {
		t.Errorf("reported %v, counted %d", reported, r.Counters().ClockSets)
	}
}
