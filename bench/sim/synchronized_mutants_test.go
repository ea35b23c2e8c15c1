//go:build mutants

package sim

import "testing"

func TestMutantsOfGoodClocks(t *testing.T) {
	catch(t, "delay-is-skew", expiringOnTime.run)
	catch(t, "early-time-ignored", committingInOrder.run)
	catch(t, "merged-at-present", mergingInOrder.run)
}

var (
	expiringOnTime    = focus{shards: 1, workloads: "expiry", plan: func(p *Plan) { p.clocks = equalClocks }}
	committingInOrder = focus{shards: 3, workloads: "registers", faults: "clock jump", plan: func(p *Plan) { p.clocks, p.Early = closeClocks, true }}
	mergingInOrder    = focus{shards: 3, workloads: "registers", faults: "mute", plan: func(p *Plan) { p.clocks, p.Early = equalClocks, true }}
)
