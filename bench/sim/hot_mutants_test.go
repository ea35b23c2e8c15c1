//go:build mutants

package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func withAudit(read audit) func(int64) error {
	return func(seed int64) error {
		_, err := runPowerLoss(seed, func(p *Plan) {
			p.Hosts, p.Shards, p.Replicas, p.Crowd = 5, 5, 3, 0
			p.AwaitSync, p.Kernel, p.longHistory = false, KernelPlan{}, true
			p.Retention, p.Garbage = 30*wire.Second, 4<<20
		}, func(p *powerLoss) { p.playHalf(read) })
		return err
	}
}

func withRushes(kind int) func(int64) error {
	return focus{shards: 3, workloads: "cells", faults: "clock jump", adapt: func(s *simulation) {
		s.rushes = &rushes{s: s, kind: kind}
	}}.run
}

func TestMutantsOfHotKeys(t *testing.T) {
	catch(t, "unsure-validated only-last-is-unsure", withAudit((*half).validate))
	catch(t, "unsure-read-is-proof commit-before-last-on-disk", withAudit((*half).view))
	catch(t, "unsure-page-is-proof", withAudit((*half).scan))
	catch(t, "unsure-past-is-read", withAudit((*half).snapshot))
	catch(t, "unsure-change-is-watched", withAudit((*half).watch))
	catch(t, "tentative-uncompared tentative-error-escapes", withRushes(1))
}
