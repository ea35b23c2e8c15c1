package fastpath

import (
	"fmt"

	"github.com/anodekv/anode/internal/rtt"
	"github.com/anodekv/anode/internal/wire"
)

func distanceFollowsTheNetwork() string {
	type all = []wire.Duration
	var shard rtt.Unqueued
	var now wire.Time
	r := Rule{Reads: true}
	for _, step := range []struct {
		name  string
		calls int
		every wire.Duration
		took  all // in turn, each for several calls
		want  wire.Duration
		fast  bool
	}{
		{"a near leader", 10, ms, all{ms}, ms, true},
		{"a burst", 1000, 0, all{20 * ms}, ms, false},
		{"a queue", 1000, 20 * ms, all{10 * ms, 20 * ms, 30 * ms}, ms, false},
		{"a far leader", 100, 50 * ms, all{50 * ms}, 50 * ms, true},
		{"one fast call", 1, 50 * ms, all{ms}, ms, true},
		{"the far leader again", 100, 50 * ms, all{50 * ms}, 50 * ms, true},
		{"rare calls on a longer route", 50, 60 * wire.Second, all{90 * ms}, 90 * ms, true},
	} {
		for i := range step.calls {
			now = now.Add(step.every)
			r.TookAt(now, &shard, step.took[i/rtt.SteadyCalls%len(step.took)], ms/10)
		}
		if shard.Time() != step.want || r.Fast() != step.fast {
			return fmt.Sprintf("after %s the distance is %d ms, and short is %v", step.name, shard.Time()/ms, r.Fast())
		}
	}
	return ""
}

func shardsHaveTheirOwnDistance() string {
	var shards [3]rtt.Unqueued
	r := Rule{Reads: true}
	for range 20 {
		for i, took := range []wire.Duration{ms / 10, 20 * ms, 50 * ms} {
			r.TookAt(0, &shards[i], took, ms/10)
		}
	}
	if !r.Fast() || r.Within(&shards[2], ms/10) < 50*ms {
		return "far shards beside a near one take the long way"
	}

	r = Rule{Reads: true}
	for range rtt.SteadyCalls {
		r.TookAt(0, new(rtt.Unqueued), 20*ms, ms/10)
	}
	if !r.Fast() {
		return "one read at each of several shards shows no distance"
	}
	return ""
}
