//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestMutantsOfVersions(t *testing.T) {
	catch(t, "requirement-ignored requirement-unlocked requirement-not-sent tombstone-has-version past-has-present-version",
		focus{shards: 3, workloads: "none", faults: "clock jump", adapt: onlyVersions}.run)
}

func TestMutantsOfMovedVersions(t *testing.T) {
	catch(t, "move-changes-version", focus{mode: Mode{Moves: true}, shards: 2, workloads: "none", faults: "clock jump", plan: moveQuickly, adapt: onlyVersions}.run)
}

func TestMutantsOfMergedVersions(t *testing.T) {
	catch(t, "each-sum-has-version", func(seed int64) error {
		_, err := Run(seed)
		return err
	})
}

func TestMutantsOfLostVersions(t *testing.T) {
	catch(t, "lost-versions-return", loseWhileAhead)
}

// onlyVersions leaves one other workload, because an empty history is a failure.
func onlyVersions(s *simulation) {
	s.drawMix()
	s.mix = s.mix[len(s.mix)-1:]
	s.addVersions()
}

// loseWhileAhead cuts the power while the clocks of the shards only count commands.
func loseWhileAhead(seed int64) error {
	_, err := runPowerLoss(seed, func(p *Plan) { p.Hosts, p.Shards, p.Replicas, p.AwaitSync = 3, 2, 3, false }, func(p *powerLoss) {
		p.addVersions()
		p.mix[len(p.mix)-1].share *= 20
		for _, by := range []int64{int64(60 * wire.Second), -int64(60 * wire.Second)} {
			for _, h := range p.c.hosts {
				h.clock.skew, h.clock.setBack = h.clock.skew+by, max(0, h.clock.setBack-by)
			}
			p.work(2 * busyFor)
		}
		for range 3 {
			p.hurry()
			for _, s := range p.c.shards[1] { // it has the same hosts, and would pass its clock on
				s.journal.hangs = true
				p.w.after(lossWindow, func() { s.journal.hangs = false })
			}
			p.cutShard(0)
			for _, client := range p.clients { // or they move the clock past all that they have seen
				client.restart()
			}
			p.await(3*wire.Second, p.serves)
			p.work(2 * busyFor)
		}
	})
	return err
}
