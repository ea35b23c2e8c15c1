package server

import (
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

func TestALossIsReportedOnceAndOnlyByThoseWhoMetIt(t *testing.T) {
	served := func(e wire.Epoch) paxos.State { return paxos.State{Stage: paxos.Served, LossEpoch: e} }
	for name, c := range map[string]struct {
		disk   paxos.Formation
		states []paxos.State
		want   int
	}{
		"restart":                    {paxos.Formation{Stage: paxos.Served, LossEpoch: 1}, []paxos.State{served(1)}, 0},
		"cold start between looks":   {paxos.Formation{Stage: paxos.Served}, []paxos.State{served(1), served(1)}, 1},
		"two cold starts":            {paxos.Formation{Stage: paxos.Served}, []paxos.State{{LossEpoch: 1}, served(1), served(2)}, 2},
		"restart in a cold start":    {paxos.Formation{LossEpoch: 1}, []paxos.State{served(1)}, 1},
		"new disk after an old loss": {paxos.Formation{}, []paxos.State{{}, {LossEpoch: 1}, served(1)}, 0},
		"new disk in a lost shard":   {paxos.Formation{}, []paxos.State{{}, {Lost: true}, served(1)}, 1},
	} {
		var l lossRecord
		l.begin(&c.disk)
		got := 0
		for _, s := range c.states {
			if l.observe(time.Now(), &replica.State{State: s}) {
				got++
			}
		}
		if got != c.want || l.describe().Last.IsZero() != (got == 0) {
			t.Errorf("%s: %d losses, the last at %v; want %d", name, got, l.describe().Last, c.want)
		}
	}
}
