package sim

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// standIn lets the disk of a leader hang whose kernel counts, and complains if a put then takes
// longer than its messages and the followers' disks do.
func standIn(awaitSync bool) string {
	l := &lasting{puts: make([]float64, 1), pace: idlePace}
	l.simulation = newPlanned(1, false, Cut{}, func(p *Plan) {
		p.Hosts, p.Replicas, p.Shards, p.Journal, p.AwaitSync, p.Early = 3, 3, 1, true, awaitSync, false
		p.Kernel = KernelPlan{Offloads: replica.OffloadQuorum, Log: 32}
	})
	net := l.c.net
	net.loss, net.late, net.duplicate, net.base, net.jitter = 0, 0, 0, 20*wire.Microsecond, 0
	l.mortality = 0
	l.startWatcher()
	l.writeSteadily(0)
	l.wait(wire.Second / 2)
	leader := l.leaderOf(0)
	net.bad[[2]int{(leader.host.id + 1) % 3, leader.host.id}] = badLink{delay: 200 * wire.Microsecond}
	leader.journal.hangs = true
	l.wait(2 * lossWindow)
	l.pace = 0
	after := func(puts float64) wire.Time {
		puts += l.puts[0]
		l.w.run(l.w.now.Add(wire.Second), func() bool { return l.puts[0] >= puts })
		return l.w.now
	}
	began, limit := after(1), wire.Millisecond
	if awaitSync {
		limit *= 3
	}
	if each := after(20).Sub(began) / 20; each > limit || l.w.failed != nil {
		return fmt.Sprintf("a put takes %d ns: %v", each, l.w.failed)
	}
	return ""
}

func TestAFollowerStandsInForTheDiskOfItsLeader(t *testing.T) {
	for _, awaitSync := range []bool{false, true} {
		if wrong := standIn(awaitSync); wrong != "" {
			t.Errorf("sync %v: %s", awaitSync, wrong)
		}
	}
}
